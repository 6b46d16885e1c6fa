#!/bin/sh
# Runs after the package was installed or upgraded.
set -e

if ! getent passwd aeterna >/dev/null; then
    useradd --system --user-group --home-dir /var/lib/aeterna --no-create-home --shell /usr/sbin/nologin aeterna
fi
# The configuration may contain passwords.
chown root:aeterna /etc/aeterna /etc/aeterna/aeterna.toml
chmod 0750 /etc/aeterna
chmod 0640 /etc/aeterna/aeterna.toml

if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart aeterna.service
fi
