# Indexes a new repository with an installed `aeterna`, and searches it. The script's arguments are the command that
# starts the server.
# shellcheck shell=sh
set -eu
folder=$(mktemp -d)
git init --quiet "$folder/project"
echo 'fn needle() {}' >"$folder/project/code.rs"
git -C "$folder/project" add code.rs
git -C "$folder/project" -c user.name=a -c user.email=a@example.com commit --quiet --message first

AETERNA_LISTEN=127.0.0.1:0 "$@" >"$folder/log" 2>&1 &
server=$!
trap 'kill $server; wait $server || true; rm -rf "$folder"' EXIT
address=
while [ -z "$address" ]; do
    if ! kill -0 $server; then
        cat "$folder/log"
        exit 1
    fi
    sleep 0.1
    address=$(sed -n 's/^listening on //p' "$folder/log")
done
aeterna repo add "$folder/project" --server "$address" --wait
aeterna search needle --server "$address"
