package node

import "resonate/internal/node/userlocks"

// Locker is the cluster's locks as people and scripts see them.
//
// Deprecated: Use [userlocks.Locker].
type Locker = userlocks.Locker

// Files is the folder's files as scripts see them.
//
// Deprecated: Use [userlocks.Files].
type Files = userlocks.Files
