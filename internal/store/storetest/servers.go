package storetest

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/store/backend"
)

// server returns a variable that .ci/with-s3 sets, and skips the test without it.
func server(t testing.TB, variable string) string {
	t.Helper()
	if name, _, _ := strings.Cut(t.Name(), "/"); !strings.HasSuffix(name, "OnServers") {
		t.Fatal("the name of a test that needs a server must end in OnServers, so that .ci/full finds it")
	}
	value := os.Getenv(variable)
	if value == "" {
		t.Skip("it needs servers: run it with .ci/full store")
	}
	return value
}

// S3 returns the address of a new, empty prefix on the SeaweedFS of .ci/with-s3, and its keys.
func S3(t testing.TB) (address string, keys backend.Credentials) {
	t.Helper()
	address = fmt.Sprintf("s3+http://%s/test/%s", server(t, "RESONATE_TEST_S3"), rand.Text())
	keys.AccessKey = server(t, "RESONATE_TEST_S3_ACCESS_KEY")
	keys.SecretKey = server(t, "RESONATE_TEST_S3_SECRET_KEY")
	return address, keys
}

// SFTP returns the address of a new, empty directory, and a directory to put first in PATH. That has a program "ssh"
// which runs OpenSSH's sftp-server on this machine, with the given flags.
func SFTP(t testing.TB, flags ...string) (address, binDir string) {
	t.Helper()
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' %s\n", server(t, "RESONATE_TEST_SFTP_SERVER"), strings.Join(flags, " "))
	binDir = t.TempDir()
	if err := os.WriteFile(filepath.Join(binDir, "ssh"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return (&url.URL{Scheme: "sftp", User: url.User("me"), Host: "server.invalid", Path: t.TempDir()}).String(), binDir
}
