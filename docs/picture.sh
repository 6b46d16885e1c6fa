#!/bin/sh
# Makes the README's picture from a running server: `docs/picture.sh target/release/aeterna`. Needs Chromium.
set -eu

program=$1
root=$(git rev-parse --show-toplevel)
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || { kill "$server"; wait "$server"; }; rm -rf "$folder"' EXIT

# One commit with a part of this repository, so that indexing is quick, by an author whose name fits the page.
sources=$folder/aeterna/aeterna
git init --quiet --initial-branch main "$sources"
git -C "$root" archive HEAD cluster/src repo/src/shards docs/cluster-internals.md | tar -x -C "$sources"
git -C "$sources" add .
git -C "$sources" -c user.name=Ada -c user.email=ada@dev commit --quiet --message Sources

"$program" serve --listen 127.0.0.1:0 --data "$folder/data" >"$folder/out" 2>"$folder/log" &
server=$!
until url=$(grep -o -m 1 'http://[0-9.:]*' "$folder/out"); do
    kill -0 "$server"
    sleep 1
done
"$program" repo add "$sources" --wait --server "$url"
until "$program" repo events aeterna/aeterna --server "$url" | grep -q symbols-ready; do sleep 1; done

chromium --headless --no-sandbox --disable-background-networking --user-data-dir="$folder/browser" --hide-scrollbars \
    --window-size=1280,560 --virtual-time-budget=5000 --screenshot="$root/docs/web.png" "$url/search?q=hand_over"
