#!/bin/sh
# Starts a program of unpacked Debian packages, with the libraries and data that were unpacked beside it.
root=${0%/bin/*}/root
for folder in "$root"/lib/*-linux-* "$root"/usr/lib/*-linux-* "$root"/usr/lib/*-linux-*/pulseaudio; do
    if [ -d "$folder" ]; then
        export LD_LIBRARY_PATH="$folder${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
    fi
done
case ${0##*/} in
chromium-headless-shell)
    export FONTCONFIG_PATH="$root/etc/fonts" XDG_DATA_HOME="$root/usr/share"
    ;;
sshd)
    # Newer versions of OpenSSH start these two programs from fixed paths.
    helpers=$root/usr/lib/openssh
    if [ -f "$helpers/sshd-session" ]; then set -- -o "SshdSessionPath=$helpers/sshd-session" "$@"; fi
    if [ -f "$helpers/sshd-auth" ]; then set -- -o "SshdAuthPath=$helpers/sshd-auth" "$@"; fi
    ;;
esac
exec "$root/@PROGRAM@" "$@"
