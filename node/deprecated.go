package node

import "resonate/locker"

// Locker is the cluster's locks as people and scripts see them.
//
// Deprecated: Use [locker.Locker].
type Locker = locker.Locker

// Files is the folder's files as scripts see them.
//
// Deprecated: Use [locker.Files].
type Files = locker.Files
