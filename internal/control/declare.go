package control

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"time"
)

// This file has the functions that declare a call. Each gets the route, the names of the form fields for the
// arguments, and the server's method that answers. It registers the handler, and returns the client's side: a function
// that is like that method, but takes a Client after the context. The digit in its name is the number of arguments.

// handlers has the handler of each declared route. It does not change after the package is initialized.
var handlers = map[string]func(*server, http.ResponseWriter, *http.Request){}

// call2 declares a call that answers with an R as JSON. With a member, the answer is an object with the R in that
// member.
func call2[A, B, R any](
	route, nameA, nameB string, serve func(*server, context.Context, A, B) (R, error), member ...string,
) func(context.Context, *Client, A, B) (R, error) {
	handlers[route] = func(s *server, w http.ResponseWriter, r *http.Request) {
		s.answer(w, r, func(f *form) (any, error) {
			var a A
			var b B
			if f.field(nameA, &a).field(nameB, &b); f.err != nil {
				return nil, f.err
			}
			result, err := serve(s, r.Context(), a, b)
			if len(member) > 0 {
				return map[string]R{member[0]: result}, err
			}
			return result, err
		})
	}
	return func(ctx context.Context, c *Client, a A, b B) (result R, err error) {
		resp, err := c.send(ctx, route, newForm().field(nameA, &a).field(nameB, &b))
		if err != nil {
			return result, err
		}
		if len(member) > 0 {
			var object map[string]R
			err = c.decode(resp, &object)
			return object[member[0]], err
		}
		err = c.decode(resp, &result)
		return result, err
	}
}

// none stands for an argument or a result that a call does not have.
type none struct{}

func (*none) fields(*form) {}

func call1[A, R any](
	route, name string, serve func(*server, context.Context, A) (R, error), member ...string,
) func(context.Context, *Client, A) (R, error) {
	padded := func(s *server, ctx context.Context, a A, _ none) (R, error) { return serve(s, ctx, a) }
	call := call2(route, name, "", padded, member...)
	return func(ctx context.Context, c *Client, a A) (R, error) { return call(ctx, c, a, none{}) }
}

func call0[R any](
	route string, serve func(*server, context.Context) (R, error), member ...string,
) func(context.Context, *Client) (R, error) {
	padded := func(s *server, ctx context.Context, _ none) (R, error) { return serve(s, ctx) }
	call := call1(route, "", padded, member...)
	return func(ctx context.Context, c *Client) (R, error) { return call(ctx, c, none{}) }
}

// action1 declares a call that has no result. Its answer is an empty object.
func action1[A any](
	route, name string, serve func(*server, context.Context, A) error,
) func(context.Context, *Client, A) error {
	padded := func(s *server, ctx context.Context, a A) (none, error) { return none{}, serve(s, ctx, a) }
	call := call1(route, name, padded)
	return func(ctx context.Context, c *Client, a A) error {
		_, err := call(ctx, c, a)
		return err
	}
}

func action0(route string, serve func(*server, context.Context) error) func(context.Context, *Client) error {
	action := action1(route, "", func(s *server, ctx context.Context, _ none) error { return serve(s, ctx) })
	return func(ctx context.Context, c *Client) error { return action(ctx, c, none{}) }
}

// download declares a call that answers with raw bytes. An error after the first byte can only truncate the answer.
func download[A any](
	route, name string, serve func(*server, context.Context, A, io.Writer) error,
) func(context.Context, *Client, A, io.Writer) error {
	handlers[route] = func(s *server, w http.ResponseWriter, r *http.Request) {
		var a A
		f, out := &form{Values: r.URL.Query(), reading: true}, &answerWriter{w: w}
		err := f.field(name, &a).err
		if err == nil {
			err = serve(s, r.Context(), a, out)
		}
		if err != nil && out.written {
			panic(http.ErrAbortHandler) // aborts the response
		} else if err != nil {
			s.fail(w, r, err)
		}
	}
	return func(ctx context.Context, c *Client, a A, w io.Writer) error {
		return c.copyFrom(ctx, route, newForm().field(name, &a), w)
	}
}

// An answerWriter records whether a response has started.
type answerWriter struct {
	w       http.ResponseWriter
	written bool
}

func (a *answerWriter) Write(p []byte) (int, error) {
	if !a.written {
		a.w.Header().Set("Content-Type", "application/octet-stream")
		a.written = true
	}
	return a.w.Write(p)
}

// answer limits and parses a request, and responds with the result or the error of serve.
func (s *server) answer(w http.ResponseWriter, r *http.Request, serve func(*form) (any, error)) {
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	// The server's ReadTimeout would also interrupt a long wait.
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Now().Add(bodyTimeout))
	var v any
	err := r.ParseForm()
	_ = rc.SetReadDeadline(time.Time{})
	if err != nil {
		err = fmt.Errorf("read request: %w: %w", err, ErrBadArgument)
	} else if v, err = serve(formOf(r)); err == errNoCall { // a wrapped one would be about another daemon
		http.NotFound(w, r)
		return
	}
	status := http.StatusOK
	if err != nil {
		v, status = encodeError(err)
	} else if list := reflect.ValueOf(v); list.Kind() == reflect.Slice && list.IsNil() {
		v = []any{} // an empty list is [], never null
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(v); err != nil && r.Context().Err() == nil {
		s.log.Warn("could not answer a control call", "call", r.URL.Path, "err", err)
	}
}

// fail responds with an error.
func (s *server) fail(w http.ResponseWriter, r *http.Request, err error) {
	s.answer(w, r, func(*form) (any, error) { return nil, err })
}
