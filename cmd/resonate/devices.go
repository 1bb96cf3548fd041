package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/network/devices"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/pkg/text/textfile"
)

func devicesCommand() command {
	return command{
		name:     "devices",
		operands: "[list|add NAME|remove NAME] [-read-only] [-key FILE] [-json]",
		verbs:    []string{"list", "add", "remove"},
		short:    "let a phone, or any SFTP client, use a folder",
		page:     "advanced/devices",
		example:  "resonate devices add phone -dir ~/shared",
		long:     `"add" prints the address and password for an SFTP app. The password is shown only once.`,
		part:     verbRules{"list": meansFolder, "add": handlesPart, "remove": meansFolder}.of,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.gitignoreFlag(set)
			readOnly := set.Bool("read-only", false, "the new device can change nothing")
			keyFile := set.String("key", "", "log in with the public key in this `file`, instead of a password")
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
				return addDevice(ctx, c, names[0], *keyFile, *readOnly)
			}
		},
	}
}

func addDevice(ctx context.Context, c *call, name, keyFile string, readOnly bool) error {
	key, err := readDeviceKey(keyFile)
	if err != nil {
		return err
	}
	return c.withDaemon(ctx, func(client *control.Client) error {
		if err := c.settleGitignore(ctx, c.dir, true); err != nil {
			return err
		}
		made, err := client.AddDevice(ctx, name, key, readOnly)
		if err != nil {
			return err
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
	may := "read and change"
	if d.ReadOnly {
		may = "only read"
	}
	return fmt.Sprintf("In the app, add an SFTP server:\n\n  Host         %s\n  Port         %d\n  User         %s\n  %s\n  Fingerprint  %s\n\n%sThe device can %s the files of %s.\n",
		display.Text(strings.Join(d.Hosts, " or ")), d.Port, d.Name, secret, d.Fingerprint, note, may, display.Name(d.Folder))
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
		access := "read-write"
		if d.ReadOnly {
			access = "read-only"
		}
		return fmt.Sprintf("%-16s  %-10s  since %s  %s  %s", d.Name, access, d.Made.Local().Format("2006-01-02"), display.Name(d.Folder), cmp.Or(d.Key, "password"))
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
