#!/usr/bin/env bash
# Times OpenSSH's sftp against a device's login, and against sshd with sftp-server on the same disk. Run it as root:
#
#	go build ./cmd/resonate && bench/devices.sh ./resonate [RUNS]
#
# The servers take turns, and the figures are medians. TMPDIR chooses the disk. Each time includes a login. ROWS is a
# pattern for the rows to measure.
set -euo pipefail
[ -n "${BENCH_INSIDE:-}" ] || BENCH_INSIDE=1 exec unshare --net --mount "$0" "$@"
program=$(realpath "$1") runs=${2:-7} work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
ip link set lo up && mount -t tmpfs none /run && mkdir /run/sshd
cd "$work"
export HOME=$work && unset XDG_STATE_HOME XDG_CONFIG_HOME XDG_RUNTIME_DIR
retry() { for _ in {1..300}; do "$@" >/dev/null 2>&1 && return || sleep 0.2; done && "$@"; }

mkdir -p {resonate,openssh}/many small
head -c 256M /dev/urandom | tee resonate/large openssh/large >large
for server in resonate openssh; do (cd $server/many && seq -f 'photo-%05g.jpg' 10000 | xargs touch); done
head -c 4000K /dev/urandom | split -b 4K -a 3 - small/
ssh-keygen -q -t ecdsa -N '' -f key && ssh-keygen -q -t ecdsa -N '' -f host_key

printf '%s\n' 'ListenAddress 127.0.0.1:2222' "HostKey $work/host_key" "AuthorizedKeysFile $work/key.pub" 'StrictModes no' 'UsePAM no' \
	'PidFile none' 'PermitRootLogin yes' "SetEnv HOME=$work" "Subsystem sftp /usr/lib/openssh/sftp-server -d $work/openssh" >sshd_config
/usr/sbin/sshd -D -e -f sshd_config 2>sshd.log &
declare -A pid=([openssh]=$!)
"$program" -dir resonate -port 7373 -listen 127.0.0.1 -hold off 2>resonate.log &
pid[resonate]=$!
retry "$program" wait -dir resonate
"$program" devices add phone -dir resonate -key key.pub >/dev/null
printf '%s\n' 'Host resonate' 'Port 7373' 'User phone' 'Host openssh' 'Port 2222' 'User root' 'Host *' 'HostName 127.0.0.1' \
	"IdentityFile $work/key" 'IdentityAgent none' "UserKnownHostsFile $work/known_hosts" 'StrictHostKeyChecking accept-new' 'LogLevel ERROR' >ssh_config
retry sftp -F ssh_config -b /dev/null openssh

# used SERVER prints the milliseconds of processor time that it and its finished children have used.
used() { awk -v hz="$(getconf CLK_TCK)" '{ print ($14 + $15 + $16 + $17) * 1000 / hz }' "/proc/${pid[$1]}/stat"; }

is_childless() { ! pgrep -P "${pid[$1]}"; }

# timed SERVER COMMAND prints the milliseconds of one connection and the server's share, and removes what was uploaded.
timed() {
	"$program" wait -dir resonate >/dev/null && sync
	local before=$(used "$1") begin=${EPOCHREALTIME/./} took
	sftp -F ssh_config -b - "$1" <<<"$2" >/dev/null
	took=$(((${EPOCHREALTIME/./} - begin) / 1000))
	retry is_childless "$1"
	echo "$took $(($(used "$1") - before))"
	rm -rf "$1/new"
}
median() { cut -d' ' -f"${2:-1}" "$1" | sort -n | sed -n "$(((runs + 1) / 2))p"; }

# row TITLE COMMAND [COMMAND OF OPENSSH]
row() {
	[[ $1 =~ ${ROWS:-} ]] || return 0
	rm -f ours theirs
	for _ in $(seq "$runs"); do
		timed resonate "$2" >>ours
		timed openssh "${3:-$2}" >>theirs
	done
	awk -v title="$1" -v a="$(median ours)" -v b="$(median theirs)" -v used="$(median ours 2) / $(median theirs 2)" \
		'BEGIN { printf "| %s | %d | %d | %.2f | %s |\n", title, a, b, a / b, used }'
}

printf '| ms | resonate | OpenSSH | ratio | their processor time |\n|---|---:|---:|---:|---:|\n'
row 'log in' 'pwd'
row 'upload 256 MiB' 'put large new'
row '256 MiB, and OpenSSH flushes too' 'put large new' 'put -f large new'
row 'download 256 MiB' 'get large /dev/null'
row 'list 10,000 files' 'ls -l many'
row 'upload 1,000 files of 4 KiB' 'put -r small new'
row '1,000 files, and OpenSSH flushes too' 'put -r small new' 'put -f -r small new'

# What the flushes cost: the same upload to a folder in memory, where they do nothing.
[[ memory =~ ${ROWS:-} ]] || exit 0
mkdir memory && mount -t tmpfs none memory && mkdir memory/folder
trap 'jobs -p | xargs -r kill; wait; umount "$work/memory"; rm -rf "$work"' EXIT
"$program" -dir memory/folder -port 0 -listen 127.0.0.1 -hold off 2>memory.log &
pid[memory]=$!
memory_port() { "$program" devices add memory -dir memory/folder -key key.pub -json | sed -n 's/.*"port": \([0-9]*\).*/\1/p'; }
retry "$program" wait -dir memory/folder
sed -i "1i Host memory\nPort $(memory_port)\nUser memory" ssh_config
rm -f ours theirs
for run in $(seq "$runs"); do
	timed resonate 'put -r small new' >>ours
	timed memory "put -r small new$run" >>theirs
	"$program" wait -dir memory/folder >/dev/null
done
echo "1,000 files take $(median ours) ms on the disk, and $(median theirs) ms in a folder in memory."
