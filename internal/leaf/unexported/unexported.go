// Package unexported gives this module the fields of public types that are not part of their API.
package unexported

// NearlyFull returns that field of a *syncproto.Shortfall. Package syncproto sets it.
var NearlyFull func(shortfall any) *bool
