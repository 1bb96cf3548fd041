package folder

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"resonate/beneath"
	"resonate/ignore"
)

// Peek opens a folder for reading, without locking or changing it. It refuses the folders that Claim refuses. NewNode
// is set if Claim would make a new node; State then names no directory. Identity is always nil. The rules have the
// patterns in exclude after the machine's own.
func Peek(o Options, exclude []string) (_ *Folder, err error) {
	fo, err := open(o)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			fo.Close()
		}
	}()
	dir := fo.Root.Name()
	known, err := fo.readMarker()
	if err == nil && !known && !o.Fresh {
		err = missingMarker(o, dir)
	}
	if err == nil && !known {
		err = errors.Join(refuseOurs(o, dir), refuseNested(o, dir))
	}
	info, infoErr := fo.Root.Info()
	if err = errors.Join(err, infoErr); err != nil {
		return nil, err
	}
	fo.State = filepath.Join(o.StateHome, programDir, fo.Marker.Node.String())
	if fo.NewNode = !known || o.Fresh || !fo.belongsTo(fo.State, info, beneath.Birth(dir)); fo.NewNode {
		fo.State = filepath.Join(o.StateHome, programDir, "none")
	}
	if fo.Rules, err = newRules(fo.Root, fo.State, o); err == nil && len(exclude) > 0 {
		own, _ := ignore.Read(fo.Rules.path, []byte(strings.Join(slices.Concat(fo.Rules.own, exclude), "\n")))
		fo.Rules.matcher.SetOwn(own)
	}
	return fo, err
}
