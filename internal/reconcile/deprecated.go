package reconcile

// Meeting is the cause of a change that only resolves a conflict under the lock.
//
// Deprecated: Use [LockedMerge].
const Meeting = LockedMerge
