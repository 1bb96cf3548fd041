package private

import (
	"fmt"
	"os"
	osuser "os/user"
	"strconv"
)

// CheckRoot fails if this process runs as root, and dir belongs to another user, who could not read the private files
// that root leaves there. It does not fail on a disk that gives all files the same owner.
func CheckRoot(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	uid := ownerOf(dir)
	if uid <= 0 {
		return nil
	}
	probe, err := os.CreateTemp(dir, "owner-")
	if err != nil {
		return nil // root can leave nothing there
	}
	probe.Close()
	defer os.Remove(probe.Name())
	if ownerOf(probe.Name()) == uid {
		return nil
	}
	return fmt.Errorf("%s belongs to the user %s, whom a run as root would lock out: run resonate as that user; "+
		"or, to run it as root from now on, give that directory to root with chown -R", dir, userName(uid))
}

// OtherOwner returns the name of the user who owns path. It is "" if that is this user, or unknown.
func OtherOwner(path string) string {
	if uid := ownerOf(path); uid >= 0 && uid != os.Geteuid() {
		return userName(uid)
	}
	return ""
}

// ownerOf returns the ID of the user who owns path, or -1.
func ownerOf(path string) int {
	info, err := os.Stat(path)
	if err != nil {
		return -1
	}
	return userID(info)
}

func userName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := osuser.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
