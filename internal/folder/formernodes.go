package folder

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// Renew gives o.Dir a new node, in a folder that is not shared yet, so that it can join any other. The files, the
// ignore patterns and the selection stay. undo puts the previous node back; the new one must not be running then.
func Renew(o Options) (undo func() error, err error) {
	o.Fresh = true
	before, hadIgnored := map[string]string{}, HasIgnored(o.Dir)
	fo, err := open(o, func(fo *Folder, dir string) error {
		for _, path := range []string{MarkerPath, GenerationPath} {
			if text, err := ReadSmall(fo.Root, path); err == nil {
				before[path] = text
			}
		}
		if err := fo.claim(dir); err != nil {
			return err
		}
		fo.Marker.Folder = newFolder()
		return fo.WriteMarker()
	})
	if err != nil {
		return nil, err
	}
	fo.Close()
	return func() error { return unrenew(o, fo.State, before, hadIgnored) }, nil
}

// unrenew restores resonate's own files in a folder, and removes the state of its new node.
func unrenew(o Options, state string, before map[string]string, hadIgnored bool) error {
	fo, err := Visit(o)
	if err != nil {
		return err
	}
	defer fo.Close()
	if before[MarkerPath] == "" {
		_, err = fo.removeOurs(hadIgnored)
	} else {
		for path, text := range before {
			err = errors.Join(err, fo.replaceSmall(path, text))
		}
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(state)
}

// noteFormer records for a new node which ones the directory has had. previous is the state directory of the last one,
// which may be lost, or "". The marker of a copy from another user names no former node.
func (fo *Folder) noteFormer(previous string, info safefs.Info, birth int64) error {
	noted, _ := ReadSmall(fo.Root, stateNotePath) // an earlier release has written none
	if previous == "" || !fo.Marker.madeFor(info, birth) && noted != previous+"\n" {
		return nil
	}
	nodes := append(FormerNodes(previous), filepath.Base(previous))
	return statefile.Former.Write(fo.State, []byte(strings.Join(nodes, "\n")+"\n"))
}

// FormerNodes returns the IDs of the nodes that a directory, or the one that it is a copy of, has had before the node
// with this state directory.
func FormerNodes(state string) []string { return strings.Fields(statefile.Former.Text(state)) }

// HasFolder reports whether the node with a state directory still has its folder, if only under another name.
func HasFolder(state string) bool {
	place, node := recordedPlace(state), filepath.Base(state)
	if place == "" {
		return false
	}
	if hasMarkerOf(place, node) {
		return true
	}
	moved := MovedTo(place, filepath.Dir(filepath.Dir(state)))
	return moved != "" && hasMarkerOf(moved, node)
}

// Supersede makes the node with a state directory the only one that is listed at its folder's path. The others keep
// their state, since their disks may turn up again.
func Supersede(state, stateHome string) (err error) {
	others := slices.DeleteFunc(statesAt(recordedPlace(state), stateHome), func(other string) bool {
		return other == state || HasFolder(other)
	})
	for _, other := range others {
		err = errors.Join(err, statefile.Place.Remove(other))
	}
	return err
}
