//go:build unix

package config

import (
	"strings"
	"testing"
)

func TestPeerList(t *testing.T) {
	for in, want := range map[string]string{
		"a:1, b:2 c:3":                   "a:1,b:2,c:3",
		"me@desktop:code":                "ssh://me@desktop/~/code",
		"me@desktop:~/code":              "ssh://me@desktop/~/code",
		"me@desktop:2024 taxes":          "ssh://me@desktop/~/2024%20taxes",
		"me@desktop:10:30":               "ssh://me@desktop/~/10:30",
		"/media/my disk/C#/, nas:7373":   "file:///media/my%20disk/C%23,nas:7373",
		"file:///media/a%2Cb":            "file:///media/a%2Cb",
		"me@desktop:C#":                  "ssh://me@desktop/~/C%23",
		"desktop:/srv/a#b%":              "ssh://desktop/srv/a%23b%25",
		"me@[::1]:my docs":               "ssh://me@[::1]/~/my%20docs",
		"ssh://me@desktop/~/my  docs":    "ssh://me@desktop/~/my%20%20docs",
		"ssh://me@desktop/a  nas:7373":   "ssh://me@desktop/a,nas:7373",
		"me@a:x me@b:y 10.0.0.1:80":      "ssh://me@a/~/x,ssh://me@b/~/y,10.0.0.1:80",
		"ssh://me@desktop/a%20b, nas:1 ": "ssh://me@desktop/a%20b,nas:1",
	} {
		var list, again peerList
		if err := list.Set(in); err != nil || list.String() != want {
			t.Errorf("%q: got %s, %v; want %s", in, list.String(), err, want)
		}
		if err := again.Set(want); err != nil || again.String() != want {
			t.Errorf("%s is read back as %s, %v", want, again.String(), err)
		}
	}
}

func TestRefusedPeerHasACause(t *testing.T) {
	for in, want := range map[string]string{
		"me@desktop:7373":              "me@desktop:~/7373 for the folder",
		"nas:shared":                   "write nas:~/shared",
		"nas:70000":                    "not a number from 1 to 65535",
		"me@desktop:":                  "USER@HOST:PATH",
		"me@desktop:~/":                "whole home",
		"me@desktop:.":                 "whole home",
		"me@desktop:~other/x":          "give the absolute path",
		"me@desktop:call 10:30":        "the end of the path",
		"ssh://desktop/plan year:2024": "the end of the path",
		"me@desktop:call, 10:30":       "%2C",
		"me@desktop:this,that":         "%2C",
		"ssh://desktop/~/C#":           "%23",
		"-oProxyCommand=x:/dir":        "no host",
		"tcp://desktop:7373":           "want HOST:PORT",
		"usb/shared":                   "such as ./usb/shared",
		"/media/call 10:30":            "the end of the path",
		"/media/this,that":             "%2C",
		"file://host/dir":              "absolute path",
		"a:1 4321":                     "the host is missing",
	} {
		if err := new(peerList).Set(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", in, err, want)
		}
	}
}

func TestOperandsAsForRsync(t *testing.T) {
	for line, want := range map[string]string{
		"code me@nas:code":   "code ssh://me@nas/~/code",
		"nas:a,b code":       "code ssh://nas/~/a%2Cb",
		"code exec:/src":     "code exec:/src",
		"code ssh://nas/srv": "code ssh://nas/srv",
		"call:10":            "call:10 ",
		"a:b":                "a:b ",
		"code nas:7373":      " code nas:7373",
	} {
		s := New()
		rest, err := s.TakeOperands(strings.Fields(line))
		if got := s.Dir + " " + s.Peers.String() + strings.Join(rest, " "); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
}
