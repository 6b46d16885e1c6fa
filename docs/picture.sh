#!/bin/sh
# Makes the README's pictures from a running server and a cluster: `docs/picture.sh target/release/aeterna`. Needs Chromium.
set -eu

program=$1
root=$(git rev-parse --show-toplevel)
folder=$(mktemp -d)
server=
stop() {
    [ -z "$server" ] || { kill "$server"; wait "$server"; }
    server=
}
trap 'stop; rm -rf "$folder"' EXIT

# Takes the name of the picture, its height and the URL.
picture() {
    chromium --headless --no-sandbox --disable-background-networking --user-data-dir="$folder/browser" --hide-scrollbars \
        --window-size="1280,$2" --timeout=3000 --screenshot="$root/docs/$1.png" "$3"
}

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
picture web 560 "$url/search?q=hand_over"
stop

# Without rebalancing, the events end with the recovery. The page shows the load, so use an idle machine.
"$program" cluster dev --demo --set rebalance.auto=false >"$folder/out" 2>"$folder/log" &
server=$!
until url=$(grep -o -m 1 '^http://[0-9.:]*' "$folder/out"); do
    kill -0 "$server"
    sleep 1
done
kill -9 "$(sed -n 's/^  kill -9 \([0-9]*\)$/\1/p' "$folder/out")"
until "$program" cluster status --server "$url" | grep -q 'is dead and holds no shards'; do
    "$program" search fn --require-complete --server "$url" >/dev/null
    sleep 1
done
until "$program" cluster status --server "$url" >/dev/null; do sleep 1; done
picture cluster 800 "$url/cluster"
