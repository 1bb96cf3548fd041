package metadata

import (
	"slices"

	"resonate/merkle"
	"resonate/pkg/fs/macattr"
)

// withLabels adds the Finder's tags and comment to the attributes that were found after a save, if they are missing.
// Many programs save by replacing the file, and know nothing of them. The record then differs from the entry, so they
// are also set on this disk again.
func withLabels(found, synced []merkle.Xattr) []merkle.Xattr {
	for _, x := range synced {
		if macattr.IsLabel(x.Name) && !slices.ContainsFunc(found, func(f merkle.Xattr) bool { return f.Name == x.Name }) {
			found = append(slices.Clip(found), x)
		}
	}
	return found
}
