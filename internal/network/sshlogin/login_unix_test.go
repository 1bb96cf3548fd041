//go:build unix

package sshlogin

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The stand-ins for resonate log their arguments.
const (
	// This one answers a repeated login only when it has the request.
	withStreams = `case $2 in -h) echo -streams; touch "$0.asked";; *) rm "$0.asked" || head -c 1 >/dev/null; echo ` + streamsLine + `; cat >/dev/null;; esac`
	tooOld      = `echo unknown flag >&2; exit 2`
)

func TestRepeatedLogin(t *testing.T) {
	bin := t.TempDir()
	log := filepath.Join(bin, "log")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	pool := new(Pool)
	defer pool.Close()
	ways := map[string]Way{"exec:/dir": {Via: []string{"via"}}}
	ctx := WithSettings(NewContext(t.Context(), pool), func() (Settings, error) { return Settings{Ways: ways}, nil })
	for _, step := range []struct{ when, via, program, calls, result string }{
		{"at first", `exec "$@"`, withStreams, "login -h -streams", ""},
		{"again", `exec "$@"`, withStreams, "login -streams", ""},
		{"while it is away", `echo no route >&2; exit 255`, withStreams, "login", "no route"},
		{"after that", `exec "$@"`, withStreams, "login -streams", ""},
		{"with another program", `exec "$@"`, tooOld, "login -streams login -h", "the script"},
		{"with that again", `exec "$@"`, tooOld, "login -h", "the script"},
	} {
		for name, script := range map[string]string{"via": "echo login >>" + log + "; " + step.via, "resonate": "echo $2 >>" + log + "; " + step.program} {
			if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		conn, err := Open(ctx, Request{Address: "exec:/dir", Kind: Node, Script: "echo the script"})
		var result []byte
		if err != nil {
			result = []byte(err.Error())
		} else if step.result != "" {
			result, _ = io.ReadAll(conn)
		}
		if err == nil {
			conn.Close()
		}
		logged, _ := os.ReadFile(log)
		calls := strings.Join(strings.Fields(string(logged)), " ")
		if calls != step.calls || !strings.Contains(string(result), step.result) || step.result == "" && err != nil {
			t.Errorf("%s: got the calls %q and %q, want %q and %q", step.when, calls, result, step.calls, step.result)
		}
		os.Remove(log)
	}
}
