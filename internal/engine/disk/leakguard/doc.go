// Package leakguard keeps ignored files from being sent by accident: when a user moves them to a trash directory, when
// they are unpacked before the rule file that lists them, and when a program rewrites them through a temporary copy.
package leakguard
