//go:build unix

package sshlogin

import (
	"net"
	"os"
	"slices"
	"testing"

	"golang.org/x/crypto/ssh/agent"
)

func TestADeadAgentHidesNoLiveOne(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	for _, name := range []string{"live", "other"} {
		ln, err := net.Listen("unix", name)
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		go func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				_ = agent.ServeAgent(agent.NewKeyring(), conn) // until the client closes
				conn.Close()
			}
		}()
	}
	if err := os.WriteFile("dead", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range [][2]string{{"dead", "live"}, {"live", "dead"}, {"live", "other"}} {
		t.Setenv(agentVariable, row[1])
		env := Settings{Agent: row[0]}.command(t.Context(), Way{}, []string{"ssh"}).Environ()
		if !slices.Contains(env, agentVariable+"=live") {
			t.Errorf("with the stored agent %q and the host's %q, ssh does not get the live one", row[0], row[1])
		}
		s := Settings{Agent: row[1]}
		if s.TakeShell(func(string) string { return row[0] }, nil); s.Agent != "live" {
			t.Errorf("a shell with the agent %q, after one with %q: got %q", row[0], row[1], s.Agent)
		}
	}
}
