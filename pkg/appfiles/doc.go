// Package appfiles recognises the files that git, SQLite and editors keep on disk: which are of use only together,
// which accompany another file, and which are swap or lock files. It is pure.
package appfiles
