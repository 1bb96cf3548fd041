package replica

import (
	"errors"

	"resonate/beneath"
)

// isCaseRename reports whether a move only changes the spelling of a name, on a file system that treats both spellings
// as one. A rename that must not replace anything would fail there: the file itself occupies the new name.
func (r *Replica) isCaseRename(op *treeOp) bool {
	var other *beneath.OtherSpelling
	_, err := r.root.Lstat(op.to)
	return r.shelf.Folds() && errors.As(err, &other) && other.Asked == op.to && other.Found == op.from
}

// rename does a move on disk: in one step, or by way of a temporary name if one is given.
func (r *Replica) rename(op *treeOp, through string) error {
	if through == "" {
		return r.root.Move("apply.rename", op.from, op.to)
	}
	if err := r.root.Move("apply.respell", op.from, through); err != nil {
		return err
	}
	err := r.root.Move("apply.rename", through, op.to)
	if err == nil {
		return nil
	}
	return errors.Join(err, r.root.Move("apply.back", through, op.from))
}
