//go:build browser

package web_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// A page is a machine's page in a browser of its own. It is operated by real mouse or key events.
type page struct {
	t        *testing.T
	ctx      context.Context
	keyboard bool
}

// helpers are the test's functions in the page. target finds the first control whose accessible name starts with a
// text; while a dialog is open, only in that.
const helpers = `
	window.thrown = []
	addEventListener("error", e => thrown.push(e.message))
	addEventListener("unhandledrejection", e => thrown.push(String(e.reason?.stack)))
	addEventListener("securitypolicyviolation", e => thrown.push(e.violatedDirective))
	window.target = name => [...(document.querySelector("dialog[open]") ?? document).querySelectorAll("a, button, input, select, textarea, summary")]
		.find(e => e.ariaBusy !== "true" && (e.ariaLabel ?? (e.labels?.[0] ?? e).innerText).trim().startsWith(name))
	true`

func openPage(t *testing.T, link string, keyboard bool) *page {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(need(t, "chromium")), chromedp.NoSandbox,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true), chromedp.Flag("lang", "en-GB"))
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), append(options, chromedp.WSURLReadTimeout(within))...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	p := &page{t, ctx, keyboard}
	p.do(chromedp.EmulateViewport(1280, 800), chromedp.Navigate(link))
	evaluate[bool](p, helpers)
	t.Cleanup(func() {
		if thrown := evaluate[[]string](p, "thrown"); len(thrown) > 0 {
			t.Errorf("the page has thrown %q", thrown)
		}
	})
	return p
}

func (p *page) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	must(p.t, chromedp.Do(p.ctx, actions...))
}

func evaluate[T any](p *page, expression string) T {
	p.t.Helper()
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

func (p *page) text(selector string) string {
	p.t.Helper()
	return evaluate[string](p, fmt.Sprintf(`document.querySelector(%q)?.innerText ?? ""`, selector))
}

// sees waits until a part of the page has a text.
func (p *page) sees(selector, text string) {
	p.t.Helper()
	until(p.t, selector+" shows "+text, func() error {
		if !strings.Contains(p.text(selector), text) {
			return fmt.Errorf("the page is %q", p.text("body"))
		}
		return nil
	})
}

// lacks waits until a part of the page is gone.
func (p *page) lacks(selector string) {
	p.t.Helper()
	until(p.t, selector+" is gone", func() error {
		if text := p.text(selector); text != "" {
			return fmt.Errorf("it shows %q", text)
		}
		return nil
	})
}

// reach waits for a control, and moves the focus to it by Tab and Shift-Tab.
func (p *page) reach(name string) {
	p.t.Helper()
	until(p.t, "the focus is on "+name, func() error {
		for range 500 {
			switch evaluate[string](p, fmt.Sprintf(`(e => !e ? "" : e === document.activeElement ? "here" :
				e.compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING ? "back" : "on")(target(%q))`, name)) {
			case "here":
				return nil
			case "on":
				p.do(chromedp.KeyEvent(kb.Tab))
			case "back":
				p.do(chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(chromedp.ModifierShift)))
			default:
				return fmt.Errorf("the page is %q", p.text("body"))
			}
		}
		return errors.New("the Tab key does not reach it")
	})
}

// click waits for a control, and clicks it. The page is live and may move: a click that misses is swallowed and
// repeated.
func (p *page) click(name string) {
	p.t.Helper()
	until(p.t, "a click on "+name, func() error {
		at := evaluate[[]float64](p, fmt.Sprintf(`(e => {
			if (!e) return []
			window.hit = false
			addEventListener("click", c => { if (!(hit = e.contains(c.target))) { c.stopPropagation(); c.preventDefault() } }, { capture: true, once: true, signal: (window.aim = new AbortController()).signal })
			e.scrollIntoView({ block: "center" })
			const r = e.getClientRects()[0]
			return [r.x + r.width / 2, r.y + r.height / 2]
		})(target(%q))`, name))
		if len(at) > 0 {
			if p.do(chromedp.MouseClickXY(at[0], at[1])); evaluate[bool](p, "aim.abort(), hit") {
				return nil
			}
		}
		return fmt.Errorf("the page is %q", p.text("body"))
	})
}

// press activates the links or buttons with the given names, one after the other.
func (p *page) press(names ...string) {
	p.t.Helper()
	for _, name := range names {
		if p.keyboard {
			p.reach(name)
			p.do(chromedp.KeyEvent(kb.Enter))
		} else {
			p.click(name)
		}
	}
}

// enter types a text into the field with a label.
func (p *page) enter(label, text string) {
	p.t.Helper()
	if p.keyboard {
		p.reach(label)
	} else {
		p.click(label)
	}
	p.do(chromedp.KeyEvent(text))
}

// replace types a text over that of a field.
func (p *page) replace(label, text string) {
	p.t.Helper()
	p.enter(label, "")
	evaluate[bool](p, "document.activeElement.select(), true")
	p.do(chromedp.KeyEvent(text))
}

// downloadsTo has the browser save its downloads in a directory.
func (p *page) downloadsTo(dir string) {
	p.t.Helper()
	_, err := chromedp.Call(p.ctx, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
	must(p.t, err)
}

// look checks that the page fits a phone. If $RESONATE_PICTURES is set, it leaves pictures there: light, dark and
// narrow.
func (p *page) look(name string) {
	p.t.Helper()
	if p.keyboard { // once is enough
		return
	}
	p.do(chromedp.EmulateViewport(375, 800))
	if width := evaluate[int](p, "document.documentElement.scrollWidth"); width > 375 {
		p.t.Errorf("%s is %d pixels wide on a screen of 375", name, width)
	}
	p.picture(name+"-phone", "light")
	p.do(chromedp.EmulateViewport(1280, 800))
	p.picture(name+"-dark", "dark")
	p.picture(name+"-light", "light")
}

func (p *page) picture(name, scheme string) {
	p.t.Helper()
	dir := os.Getenv("RESONATE_PICTURES")
	if dir == "" {
		return
	}
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	must(p.t, err)
	evaluate[bool](p, "scrollTo(0, 0), true")
	png, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	must(p.t, err)
	must(p.t, os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644))
}
