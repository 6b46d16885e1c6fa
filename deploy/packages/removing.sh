#!/bin/sh
# Runs before the package is removed, or replaced by another version. Debian passes the action as a word, and RPM
# passes the number of versions that remain.
set -e

case "$1" in
remove | 0)
    if [ -d /run/systemd/system ]; then
        systemctl disable --now aeterna.service
    fi
    ;;
esac
