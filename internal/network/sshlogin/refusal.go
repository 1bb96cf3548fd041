package sshlogin

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"resonate/syncproto/sshconn"
)

// Refused reports whether ssh has failed for lack of an answer from the user, whom it cannot ask.
func Refused(err error) bool {
	text := err.Error()
	return strings.Contains(text, "Host key verification failed") || strings.Contains(text, "Permission denied (") ||
		strings.Contains(text, "Too many authentication failures")
}

// Explain adds a remedy to an error for which Refused is true.
func (t Target) Explain(err error) error {
	if !Refused(err) {
		return err
	}
	target := t.Host
	if t.User != "" {
		target = t.User + "@" + target
	}
	if t.Port != "" {
		target = "-p " + t.Port + " " + target
	}
	const remedy = `%s. On this machine, "ssh %s" must log in without a prompt. If it does, and the folder runs in the ` +
		"background, run resonate resume in that shell, which gives the folder your ssh agent"
	return explained{fmt.Sprintf(remedy, strings.TrimSuffix(err.Error(), "."), target), err}
}

// explained is an error with another text.
type explained struct {
	text  string
	cause error
}

func (e explained) Error() string { return e.text }
func (e explained) Unwrap() error { return e.cause }

// A refusal is the error of a login that the server has refused.
type refusal struct{ error }

func (r refusal) Unwrap() error      { return r.error }
func (refusal) Is(target error) bool { return target == sshconn.ErrRefused }

// refusalPause is how long a refused login is not repeated. Many servers ban a client that fails a few times in ten
// minutes.
const refusalPause = 5 * time.Minute

// accounts has an *account for each accountKey that this process has used, so that many folders fail only once.
var accounts sync.Map

// An accountKey is an account on a server, with what may decide whether it admits this machine.
type accountKey struct {
	Target
	way, agent string
}

// An account is the outcome of its last login.
type account struct {
	turn chan struct{} // has a token while a goroutine uses the fields below

	admitted  bool // the last login was not refused, so the next ones need not wait for each other
	refusal   error
	refusedAt time.Time
}

// attempt calls logIn, unless a login was refused lately, and the user has not handed a shell over since.
func (a Address) attempt(ctx context.Context, logIn func() error) error {
	s, err := SettingsOf(ctx)
	if err != nil {
		return err
	}
	way := s.Ways[a.name]
	stored, _ := accounts.LoadOrStore(accountKey{a.Target, fmt.Sprint(way.Via, way.Env), s.Agent}, &account{turn: make(chan struct{}, 1)})
	acc := stored.(*account)
	select {
	case acc.turn <- struct{}{}:
		defer func() { <-acc.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if acc.refusal != nil && time.Since(acc.refusedAt) < refusalPause && !acc.isHandedOver(s) {
		return acc.refusal
	}
	if acc.admitted {
		<-acc.turn
		err = WithAnySSH(logIn)
		acc.turn <- struct{}{}
	} else {
		err = WithAnySSH(logIn)
	}
	if acc.admitted, acc.refusal = err == nil || !Refused(err), nil; acc.admitted {
		return err
	}
	if !IsExec(a.name) {
		err = a.Explain(err)
	}
	acc.refusedAt = time.Now()
	acc.refusal = sshconn.PostponedError{Err: refusal{err}, Until: acc.refusedAt.Add(refusalPause)}
	return acc.refusal
}

// isHandedOver reports whether a shell was handed over after the refusal. A time in the future is that of another
// clock.
func (acc *account) isHandedOver(s Settings) bool {
	return s.Handed.After(acc.refusedAt) && !s.Handed.After(time.Now())
}
