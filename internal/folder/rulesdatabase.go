package folder

import "resonate/internal/folder/ignore"

// sharedMemoryRule ignores the shared memory of an SQLite database, whatever the patterns say. That file is an index of
// the log for the programs of one machine, and the first of them builds it again. See appfiles.IsSharedMemory.
var sharedMemoryRule = ignore.Rule{Source: "resonate's rule for SQLite's shared memory", Pattern: "*-shm"}
