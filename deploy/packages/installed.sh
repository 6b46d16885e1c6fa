#!/bin/sh
# Runs after the package was installed or upgraded.
set -e

if ! getent passwd aeterna >/dev/null; then
    useradd --system --user-group --home-dir /var/lib/aeterna --no-create-home --shell /usr/sbin/nologin aeterna
fi
# The configuration may contain passwords. An administrator may have deleted it, and an upgrade does not restore it.
protect() {
    if [ -e "$2" ]; then
        chown root:aeterna "$2"
        chmod "$1" "$2"
    fi
}
protect 0750 /etc/aeterna
protect 0640 /etc/aeterna/aeterna.toml

if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart aeterna.service
fi
