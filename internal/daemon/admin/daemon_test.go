package admin

import "testing"

func TestWhatADaemonDoesNotInherit(t *testing.T) {
	for variable, want := range map[string]bool{
		"RESONATE_S3_SECRET_KEY=a=b": true, "RESONATE_S3_ACCESS_KEY=a": true, "RESONATE_MODE=send": true, "NOTIFY_SOCKET=@a": true,
		"SSH_AUTH_SOCK=/a": false, "HOME=RESONATE_S3_": false,
	} {
		if got := notInherited(variable); got != want {
			t.Errorf("%s is left out: %v, want %v", variable, got, want)
		}
	}
}
