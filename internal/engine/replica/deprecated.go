package replica

import (
	"resonate/internal/folder"
	"resonate/internal/reconcile"
)

// Policy says what is done about a conflict.
//
// Deprecated: Use [reconcile.Policy].
type Policy = reconcile.Policy

// The policies.
//
// Deprecated: Use [reconcile.KeepMerged], [reconcile.KeepCopy] and [reconcile.KeepLatest].
const (
	Merge  = reconcile.KeepMerged
	Copy   = reconcile.KeepCopy
	Latest = reconcile.KeepLatest
)

// StateDir is the name of resonate's own directory in a folder.
//
// Deprecated: Use [folder.StateDir].
const StateDir = folder.StateDir

// StateOf returns the state directory of the node that has the folder dir.
//
// Deprecated: Use [folder.StateOf].
func StateOf(dir, stateHome string) (string, error) { return folder.StateOf(dir, stateHome) }

// ControlSocket returns where the daemon of the folder dir listens for commands.
//
// Deprecated: Use [folder.ControlSocket].
func ControlSocket(dir string) (string, error) { return folder.ControlSocket(dir) }
