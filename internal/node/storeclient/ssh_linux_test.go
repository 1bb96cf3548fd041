package storeclient_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/node/storeclient"
	"resonate/internal/store/backend"
	"resonate/internal/store/storetest"
)

// The real ssh talks to the real sshd over pipes. It reads no file of the user.
const sshSetup = `set -e
ssh-keygen -q -t ed25519 -N '' -f host
ssh-keygen -q -t ed25519 -N '' -f user
mkdir -p /run/sshd bin
printf '%s\n' "HostKey $PWD/host" "AuthorizedKeysFile $PWD/user.pub" 'StrictModes no' 'PermitUserRC no' \
	'Subsystem sftp internal-sftp' >sshd_config
printf '%s\n' "ProxyCommand /usr/sbin/sshd -i -f $PWD/sshd_config" "IdentityFile $PWD/user" 'IdentitiesOnly yes' \
	'IdentityAgent none' "UserKnownHostsFile $PWD/known_hosts" 'GlobalKnownHostsFile none' 'RequestTTY force' >ssh_config
printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(command -v ssh)" "$PWD/ssh_config" >bin/ssh
chmod +x bin/ssh`

func TestRealSSHOnServers(t *testing.T) {
	storetest.SFTP(t)
	dir := t.TempDir()
	shell := func(script string) {
		cmd := exec.Command("sh", "-c", script)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	shell(sshSetup)
	t.Setenv("PATH", filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	b := open(t, "sftp://root@server.invalid:2222"+dir+"/store", storeclient.BackendOptions{})

	err := b.Put(t.Context(), "key", []byte("key")) // ssh would ask about the host's key
	if storetest.Want(t, err, backend.ErrDenied); !strings.Contains(err.Error(), `"ssh -p 2222 root@server.invalid"`) {
		t.Errorf("%q has no remedy", err)
	}
	shell(`echo "[server.invalid]:2222 $(cat host.pub)" >known_hosts`)
	storetest.Want(t, b.Put(t.Context(), "key", []byte("key")), nil)
	shell(`grep -q key store/key`)
}
