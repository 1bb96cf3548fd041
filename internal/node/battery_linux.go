package node

import (
	"io/fs"
	"os"
	"slices"
	"strings"
)

// hasBattery reports whether this machine is a laptop, which may be away for long.
func hasBattery() bool { return listsBattery(os.DirFS("/sys/class/power_supply")) }

// listsBattery reports whether one of the power supplies is a battery of the machine itself, and not of a mouse. Most
// are called BAT0, but not all.
func listsBattery(supplies fs.FS) bool {
	names, _ := fs.Glob(supplies, "*")
	return slices.ContainsFunc(names, func(name string) bool {
		read := func(attribute string) string {
			text, _ := fs.ReadFile(supplies, name+"/"+attribute)
			return strings.TrimSpace(string(text))
		}
		return strings.HasPrefix(name, "BAT") || read("type") == "Battery" && read("scope") != "Device"
	})
}
