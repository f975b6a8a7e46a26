# shellcheck shell=sh
# scale-down.sh NAME REPLICAS: removes the members NAME-24 down to NAME-REPLICAS, one at a time.
# It ends at once unless the StatefulSet NAME has more pods, so it delays neither a repair nor a first installation.
set -eu
running=$(pods_of "$1")
[ "${running:-0}" -gt "$2" ] || exit 0

state_of() {
  list=$(kahuna members list --timeout 30) && echo "$list" | awk -v name="$1" '$1 == name { state = $3 } END { print state }'
}
for number in $(seq 24 -1 "$2"); do
  name=$1-$number
  state=$(state_of "$name")
  case $state in
    "" | removed) continue ;;
    leaving) ;;
    *)
      kahuna members can-remove "$name" --wait 10m
      kahuna members remove "$name" --timeout 60
      ;;
  esac
  until [ "$(state_of "$name")" = removed ]; do sleep 1; done
  echo "$name is removed; delete its volume claim data-$name"
done
