package sshconn

import "testing"

// These texts are part of the protocol: a refused node of any release compares them to find the cause.
func TestRefusalTextsAreStable(t *testing.T) {
	for _, row := range []struct{ got, want string }{
		{trustRefusal, "its key is not trusted there"},
		{forgottenRefusal, "it was forgotten there"},
		{memberRefusal, "its key is a member's already"},
		{guessRefusal, "the code is wrong, has expired or was used"},
	} {
		if row.got != row.want {
			t.Errorf("got %q, want %q, which earlier releases expect", row.got, row.want)
		}
	}
}
