package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestThreeHosts pairs three machines, cuts one off, and has one forgotten; TestReadmePairing runs the README's lines
// on terminals. Both are scripts that anybody can run, in testdata of the repository, and make their machines of
// network namespaces.
func TestThreeHosts(t *testing.T) {
	level.E2E(t)
	runHosts(t, "three-hosts.sh")
}

func TestReadmePairing(t *testing.T) {
	level.E2E(t)
	runHosts(t, "readme-pairing.sh")
}

// TestGuide runs the commands of docs/guide.md.
func TestGuide(t *testing.T) {
	level.E2E(t)
	runHosts(t, "guide.sh")
}

// TestWebServers runs the start script of docs/advanced/web-servers.md.
func TestWebServers(t *testing.T) {
	level.E2E(t)
	runHosts(t, "web-servers.sh", "curl")
}

func TestTenFoldersThroughOnePort(t *testing.T) {
	level.E2E(t)
	runHosts(t, "one-port.sh", "ss")
}

// TestNetworks does to two machines what networks do.
func TestNetworks(t *testing.T) {
	level.E2E(t)
	runHosts(t, "network.sh")
}

// TestLogin reaches a folder through a real sshd.
func TestLogin(t *testing.T) {
	level.E2E(t)
	runHosts(t, "login.sh", "sshd", "ssh", "ssh-keygen", "ss", "pgrep")
}

// TestPhone uses a folder as a device, with OpenSSH, sshfs, rclone, paramiko and JSch.
func TestPhone(t *testing.T) {
	level.E2E(t)
	runHosts(t, "phone.sh", "sftp", "ssh-keygen", "sshfs", "rclone", "javac", "python3")
}

// TestPhoneKeePass saves a real database in turns on a laptop, and as the apps of a phone do.
func TestPhoneKeePass(t *testing.T) {
	level.E2E(t)
	runHosts(t, "phone-keepass.sh", "javac", "python3")
}

// TestLaptopLeavesHome moves a laptop between its home network and another one, with a forwarded port and with a relay.
func TestLaptopLeavesHome(t *testing.T) {
	level.E2E(t)
	for _, way := range []string{"port", "relay"} {
		t.Run(way, func(t *testing.T) { runHosts(t, "away-"+way+".sh") })
	}
}

// TestPublicAddress has miniupnpd open a port by each protocol, and tries routers that must open none.
func TestPublicAddress(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, way := range []string{"NAT-PMP", "PCP", "UPnP"} {
		t.Run(way, func(t *testing.T) { runHosts(t, "public-port.sh "+way, "miniupnpd", "nft") })
	}
	t.Run("refused", func(t *testing.T) { runHosts(t, "public-refused.sh", "miniupnpd", "nft") })
}

// TestBackupServer stops, kills and restarts a receive-only daemon while two machines log in.
func TestBackupServer(t *testing.T) {
	level.E2E(t)
	runHosts(t, "backup-server.sh", "sshd", "ssh", "ssh-keygen")
}

// TestGuests shares folders read-only between three machines.
func TestGuests(t *testing.T) {
	level.E2E(t)
	runHosts(t, "guests.sh")
}

// TestFirstContact starts from a machine that has nothing but a real sshd.
func TestFirstContact(t *testing.T) {
	level.E2E(t)
	runHosts(t, "first-contact.sh", "sshd", "ssh", "ssh-keygen", "sha256sum")
}

// TestHostAtRest counts a host's calls on files, which must be none.
func TestHostAtRest(t *testing.T) {
	level.E2E(t)
	runHosts(t, "at-rest.sh", "strace")
}

// TestDiscover has two machines find each other that know no address, and a stranger listen.
func TestDiscover(t *testing.T) {
	level.E2E(t)
	runHosts(t, "discover.sh", "go")
}

// TestRelayBehindRouters and TestRelayBehindSymmetricNAT pair machines behind NAT by the README's commands.
func TestRelayBehindRouters(t *testing.T) {
	level.E2E(t)
	runHosts(t, "relay-home.sh")
}

func TestRelayBehindSymmetricNAT(t *testing.T) {
	level.E2E(t)
	runHosts(t, "relay-symmetric.sh")
}

// failedStep matches the step that a script gave up on, and the line after it: see until_true in hosts.sh.
var failedStep = regexp.MustCompile(`(?m)^not after .*\n.*`)

func runHosts(t *testing.T, script string, tools ...string) { runHostsWith(t, script, nil, tools...) }

// runHostsWith is runHosts with more variables in the script's environment.
func runHostsWith(t *testing.T, script string, env []string, tools ...string) {
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	t.Parallel() // each has a network of its own
	if os.Geteuid() != 0 {
		level.Unable(t, "root, for network namespaces")
	}
	for _, tool := range append(tools, "bash", "ip", "iptables", "unshare", "script", "diff") {
		if _, err := exec.LookPath(tool); err != nil {
			level.Unable(t, tool)
		}
	}
	exe, err := os.Executable() // by the name resonate, the test binary is the program
	if err != nil {
		t.Fatal(err)
	}
	tmp := scratch(t)
	if err := os.Chmod(tmp, 0o711); err != nil { // a script may run the program as another user
		t.Fatal(err)
	}
	runScript(t, script, append(env, "RESONATE="+exe, "GORACE=atexit_sleep_ms=0", "TMPDIR="+tmp)...)
}

// runScript runs a script in testdata of the repository, with its arguments, and more variables in its environment.
func runScript(t *testing.T, script string, env ...string) {
	cmd := exec.CommandContext(t.Context(), "bash", strings.Fields("../../testdata/"+script)...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	switch step := failedStep.Find(out); {
	case err != nil && step != nil:
		t.Fatalf("%s: %v: %q\n%s", script, err, step, out) // the gate's summary shows the first line
	case err != nil: // not a wait: any other line of a script may be its check for lost data
		safety.Fatalf(t, "%s: %v\n%s", script, err, out)
	}
	t.Logf("%s", out)
}
