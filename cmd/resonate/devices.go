package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/network/devices"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/text/textfile"
)

func devicesCommand() command {
	var named string // -dir as it was given, before a directory is replaced with its folder
	return command{
		name:     "devices",
		operands: "[list|add NAME|remove NAME] [-read-only] [-key FILE] [-ttl T] [-json]",
		verbs:    []string{"list", "add", "remove"},
		short:    "let a phone, or any SFTP client, use a folder",
		page:     "advanced/devices",
		example:  "resonate devices add phone -dir ~/shared",
		part:     verbRules{"list": meansFolder, "add": handlesPart, "remove": meansFolder}.of,
		long: `"add" prints the address and password for an SFTP app. The password is shown only once.

If -dir or the working directory is a directory inside a folder, the device gets only that directory. Its login ends
if the directory is renamed or removed.`,
		takes: func(set *flag.FlagSet, _ []string) error {
			named = set.Lookup("dir").Value.String()
			return nil
		},
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.gitignoreFlag(set)
			readOnly := set.Bool("read-only", false, "the new device can change nothing")
			keyFile := set.String("key", "", "log in with the public key in this `file`, instead of a password")
			var ttl config.Duration
			set.Var(&ttl, "ttl", "end the new device's login after this `time`")
			return func(ctx context.Context, operands []string) error {
				verb, names := c.verb(operands)
				switch {
				case verb == "list" && len(names) > 0 || verb != "list" && len(names) != 1:
					return c.usage("want list, add NAME or remove NAME")
				case verb == "list":
					return listDevices(c)
				}
				if err := devices.CheckName(names[0]); err != nil {
					return err
				}
				if verb == "remove" {
					return removeDevice(c, names[0])
				}
				if ttl == 0 && config.GivenFlags(set)["ttl"] {
					return c.usage("-ttl must be above 0")
				}
				return addDevice(ctx, c, control.DeviceRequest{Name: names[0], ReadOnly: *readOnly, TTL: time.Duration(ttl)}, named, *keyFile)
			}
		},
	}
}

// addDevice adds a device for the directory dir, or with "" for the working directory.
func addDevice(ctx context.Context, c *call, q control.DeviceRequest, dir, keyFile string) (err error) {
	if q.Key, err = readDeviceKey(keyFile); err != nil {
		return err
	}
	if dir, err = locate.Abs(cmp.Or(dir, ".")); err != nil {
		return err
	}
	dir = locate.RealPath(dir)
	if top, found := locate.Enclosing(dir); !found {
		if around, linked := locate.Enclosing("."); linked && c.dir == "" { // withDaemon would take that folder
			return c.usage("the working directory is not in the folder " + display.Name(around) + ", but behind a link: use -dir")
		}
	} else if q.Dir, _ = locate.Below(top, dir); q.Dir != "" || c.dir == "" {
		c.dir = top
	}
	return c.withDaemon(ctx, func(client *control.Client) error {
		if err := c.settleGitignore(ctx, c.dir, true); err != nil {
			return err
		}
		made, err := control.AddDevice(ctx, client, q)
		if err != nil {
			return err
		}
		if made.ReadOnly && !q.ReadOnly {
			c.warn("the device is read-only, because this machine sends no changes; if that changes, add the device again")
		}
		return c.print(made, renderNewDevice(made))
	})
}

// readDeviceKey returns the start of a file, which is not empty, or "" without a file.
func readDeviceKey(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	f, err := os.Open(file)
	if err != nil {
		return "", fmt.Errorf("read the device's key: %w", err)
	}
	defer f.Close()
	text, err := textfile.ReadKeys(f, 64<<10)
	return text + "\n", err
}

func renderNewDevice(d control.NewDevice) string {
	secret, note := "Password     "+d.Password, "The password is not shown again. "
	if d.Key != "" {
		secret, note = "Key          "+d.Key, ""
	}
	if outside := d.Public.Addresses; len(outside) > 0 {
		note = "Away from home, use the host and port " + display.Text(strings.Join(outside, " or ")) + ".\n" + note
	}
	may := "read and change"
	if d.ReadOnly {
		may = "only read"
	}
	return fmt.Sprintf("In the app, add an SFTP server:\n\n  Host         %s\n  Port         %d\n  User         %s\n  %s\n  Fingerprint  %s\n\n%sThe device can %s the files of %s%s.\n",
		display.Text(strings.Join(d.Hosts, " or ")), d.Port, d.Name, secret, d.Fingerprint, note, may, reachOf(d.Device), endOf(d.Device))
}

// reachOf returns the directory that is the device's "/".
func reachOf(d control.Device) string {
	return display.Name(filepath.Join(d.Folder, filepath.FromSlash(d.Dir)))
}

// endOf says when a login ends, if it does.
func endOf(d control.Device) string {
	if d.Expires.IsZero() {
		return ""
	}
	return " until " + d.Expires.Local().Format("2006-01-02 15:04")
}

func allDevices(c *call) ([]devices.Login, error) {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return nil, err
	}
	return devices.Store{StateHome: h.State}.List(), nil
}

func listDevices(c *call) error {
	logins, err := allDevices(c)
	if err != nil {
		return err
	}
	list := []control.Device{}
	for _, l := range logins {
		list = append(list, l.Describe())
	}
	return printList(c, list, "no devices; add one with: resonate devices add NAME\n", func(d control.Device) string {
		if d.Problem != "" {
			return fmt.Sprintf("%-16s  %s", d.Name, display.Text(d.Problem))
		}
		access := "read-write"
		if d.Ended {
			access = "ended"
		} else if d.ReadOnly {
			access = "read-only"
		}
		since := d.Made.Local().Format("2006-01-02")
		return fmt.Sprintf("%-16s  %-10s  since %s%s  %s  %s", d.Name, access, since, endOf(d), reachOf(d), cmp.Or(d.Key, "password"))
	})
}

func removeDevice(c *call, name string) error {
	logins, err := allDevices(c)
	if err != nil {
		return err
	}
	l, err := devices.Find(logins, name)
	if errors.Is(err, control.ErrNotFound) {
		return failure.New("", err, "list the devices with: resonate devices")
	}
	if err := l.Remove(); err != nil {
		return err
	}
	return c.print(map[string]string{"removed": name}, "removed: "+name+"\n")
}
