// Package leakguard keeps ignored files from being sent by accident: when a user moves them to a trash directory, and
// when they are unpacked before the rule file that lists them.
package leakguard
