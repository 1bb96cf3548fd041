package node_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/hooks"
	"resonate/internal/folder/samefile"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/devices"
	"resonate/internal/network/machine"
	"resonate/internal/network/offers"
	"resonate/internal/network/portmap"
	"resonate/internal/network/sshlogin"
	"resonate/internal/node"
	"resonate/internal/test/level"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/web/signin"
)

// stateSamples have plausible contents for the files that a new node lacks, so that these can be cut.
var stateSamples = map[*statefile.File]string{
	statefile.Split:     "in use",
	statefile.Hooks:     `[{"name":"a","path":"","command":["true"],"timeout_seconds":1}]`,
	statefile.Logins:    `{"via":{}}`,
	statefile.Selection: "sync \"\"\nunselect \"photos\"\n",
	statefile.Paused:    "since 2026-01-02T03:04:05Z\n",
	statefile.Reach:     "port 7373\njoined desktop:7373\n",
	statefile.Shown:     "up to 1767323045000000",

	statefile.Settings:    "mode = \"receive\"\n",
	statefile.Passes:      "mode = \"receive\"\n",
	statefile.StoreRecord: `{"numbers":{"a":1}}`,
	statefile.Known:       `{"folders":{"a":"/a"}}`,
	statefile.Offers:      `[{"id":"a","state":"queued"}]`,
	statefile.Public:      `{"addresses":["192.0.2.1:7373"]}`,
}

// sampleOf returns contents for a file that the node has not written.
func sampleOf(f *statefile.File) []byte {
	if sample, ok := stateSamples[f]; ok {
		return []byte(sample)
	}
	if strings.HasSuffix(f.Format, "\n") {
		return []byte(strings.NewReplacer("%q", `"path"`, "%d", "12", "%t", "true", "%x", "abcd", "%s", "word").Replace(f.Format))
	}
	return []byte("\n\x10\n\x04path\x12\x08contents") // a message, if the file has one
}

// A stateUser is a node, with the other programs that use its files and its machine's.
type stateUser struct {
	node.StoppedNode
	t       *testing.T
	machine machine.Store
}

func (u stateUser) dirOf(f *statefile.File) string {
	names := []string{string(statefile.InNode), u.State, "STATE", u.machine.StateHome, "FOLDER", u.Dir, "NAME", "a"}
	return strings.NewReplacer(names...).Replace(string(f.Dir))
}

// prepare returns the file to damage, and a function that uses it if a node's start does not. Where that is cheap, it
// has the real writer create the file. Where a file grants access, the function checks that a damaged one does not.
func (u stateUser) prepare(declared *statefile.File) (f *statefile.File, use func() error) {
	f, dir := declared.For("a"), u.dirOf(declared)
	homes := config.Homes{State: u.machine.StateHome, Config: filepath.Join(u.Home, "config")}
	refuse := func(granted bool) error {
		if granted {
			u.t.Error("the damaged file grants access")
		}
		return nil
	}
	listen := func(address string) error {
		l, err := control.ListenHTTP(address, dir)
		if err == nil {
			l.Close()
		}
		return err
	}
	switch use = func() error { return nil }; declared {
	case statefile.Hooks:
		use = func() error { return errorOf(hooks.List(dir)) }
	case statefile.Logins:
		use = func() error { return errorOf(sshlogin.Load(dir)) }
	case statefile.Settings, statefile.Passes:
		use = func() error {
			record, ok := homes.LastPass(u.Dir, u.Home)
			if !ok {
				record, _ = homes.Record(u.Dir, u.Home)
			}
			err := config.New().Inherit(record, u.Home, config.IsRule)
			if usage, ok := errors.AsType[failure.Usage](err); ok { // the command prints both
				return errors.New(usage.Cause + "; " + usage.Remedy)
			}
			return err
		}
	case statefile.RESTToken:
		use = func() error { return listen("127.0.0.1:0") }
	case statefile.Certificate, statefile.CertificateKey:
		use = func() error { return listen("https://127.0.0.1:0") }
	case statefile.MetricsToken:
		use = func() error { return errorOf(control.RESTToken(f.Path(dir))) }
	case statefile.Clients:
		clients := control.Clients(filepath.Join(dir, control.ClientsFolder))
		u.must(errorOf(clients.Add("a", control.RightLocks)))
		use = func() error { return errorOf(clients.List()) }
	case statefile.DeviceLogin, statefile.LimitedLogin:
		store, q := devices.Store{StateHome: homes.State}, control.DeviceRequest{Name: "a"}
		if declared == statefile.LimitedLogin {
			q.TTL = time.Hour
		}
		made, err := store.Add(u.State, q, samefile.Directory{})
		u.must(err)
		return f, func() error { _, ok := store.LogIn("a", nil, made.Password); return refuse(ok) }
	case statefile.DeviceKey:
		use = func() error { return errorOf(devices.Store{StateHome: homes.State}.HostKey()) }
	case statefile.MachineKey, statefile.SystemKey, statefile.System:
		if declared == statefile.SystemKey {
			f = declared.For(machine.SystemTag())
			u.must(statefile.System.Write(dir, []byte("0123456789abcdef\n")))
		}
		first, err := u.machine.Identity()
		u.must(err)
		use = func() error {
			id, err := u.machine.Identity()
			if err == nil && id.ID() != first.ID() {
				u.t.Error("the machine has a new identity")
			}
			return err
		}
	case statefile.Known:
		use = func() error { return errorOf(u.machine.Load()) }
	case statefile.Offers:
		use = func() error { return errorOf(offers.Store{Dir: dir}.Load()) }
	case statefile.Public:
		use = func() error { return refuse(len(portmap.Read(dir).Addresses) > 0) }
	case statefile.Browsers:
		store := signin.New(dir, "127.0.0.1:7374")
		grant := store.Admit("", "")
		return declared.For(grant.ID), func() error { return refuse(store.Valid(grant.Token)) }
	}
	if f.Dir == statefile.InRounds {
		use = func() error { return u.OpenRounds(dir) }
	}
	_ = use() // it creates a missing key or token
	return f, use
}

func (u stateUser) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// Each declared file is damaged in turn. The same node then starts, or it is refused with the file's path and remedy.
func TestDamagedStateFile(t *testing.T) {
	level.Slow(t)
	const garbage = "garbage \x00\xff\"\n\x0a\xff\xff\xff\xff\x0f{[\n"
	for _, declared := range statefile.All {
		t.Run(filepath.Base(string(declared.Dir))+"/"+declared.Name, func(t *testing.T) {
			t.Parallel()
			u := stateUser{StoppedNode: node.NewStoppedNode(t), t: t}
			u.machine.StateHome = filepath.Join(u.Home, "state")
			f, use := u.prepare(declared)
			path := f.Path(u.dirOf(f))
			whole, err := f.Read(u.dirOf(f))
			u.must(errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)))
			if len(whole) == 0 {
				whole = sampleOf(declared)
			}
			for _, damage := range []struct {
				name string
				data []byte
			}{
				{"empty", nil},
				{"cut", whole[:len(whole)/2]},
				{"followed by garbage", append(bytes.Clone(whole), garbage...)},
				{"garbage", []byte(garbage)},
			} {
				u.must(os.WriteFile(path, damage.data, 0o600))
				switch err := errors.Join(use(), u.RunOnce(t)); {
				case err == nil: // not all damage shows, but garbage does
					if damage.name == "garbage" && f.Remedy != "" && declared != statefile.HTTPKeys { // see package runner
						t.Errorf("%s: the file was accepted, want a refusal", damage.name)
					}
				case f.Remedy == "":
					t.Errorf("%s: got %v, want that the file is rebuilt", damage.name, err)
				case !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), f.Remedy):
					t.Errorf("%s: got %v, want the path and %q", damage.name, err, f.Remedy)
				}
			}
		})
	}
}
