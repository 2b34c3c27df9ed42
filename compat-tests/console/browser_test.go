package console

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"weir/compat-tests/internal/packages"
)

// patience is how long a browser on a busy machine may need for a page.
const patience = 90 * time.Second

// browser is a tab of Chromium that can reach nothing but this machine.
type browser struct {
	testing.TB
	ctx   context.Context
	home  string
	theme string
}

func open(t *testing.T, home string, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		t.Skip("Chromium is not installed: on Debian, apt-get install chromium")
	}
	opts := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()), chromedp.StartTimeout(patience),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Flag("disable-component-update", true), chromedp.DisableGPU)
	if os.Geteuid() == 0 {
		opts = append(opts, chromedp.NoSandbox)
	}
	limited, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	allocated, cancel := chromedp.NewExecAllocator(limited, append(opts, more...)...)
	t.Cleanup(cancel)
	ctx, cancel := chromedp.NewContext(allocated)
	t.Cleanup(cancel)
	b := &browser{TB: t, ctx: ctx, home: home}
	b.note()
	b.look("light", 1280, 900)
	return b
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.Fatal(err)
	}
}

// look chooses the theme and the size of the window.
func (b *browser) look(theme string, width, height int64) {
	b.Helper()
	b.theme = theme
	b.do(chromedp.EmulateViewport(width, height))
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}}
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
		b.Fatal(err)
	}
}

func (b *browser) visit(path string) {
	b.Helper()
	b.do(chromedp.Navigate(b.home + path))
}

// eval runs a script and returns its value as text. While the page changes to the next, it runs the
// script again.
func (b *browser) eval(script string) string {
	b.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		v, err := chromedp.Run(b.ctx, chromedp.Evaluate[any](script))
		if err == nil {
			return fmt.Sprint(v)
		}
		if !isLeaving(err) || time.Now().After(end) {
			b.Fatalf("%s: %v", script, err)
		}
	}
}

// isLeaving reports whether a script has no result because the browser opens another page.
func isLeaving(err error) bool {
	return slices.ContainsFunc([]string{"navigated or closed", "context was destroyed", "Cannot find context",
		"context with specified id"}, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// shows reports whether the page shows a text now.
func (b *browser) shows(text string) bool {
	quoted, _ := json.Marshal(text)
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`document.readyState === "complete" && document.body.innerText.includes(`+string(quoted)+`)`))
	return err == nil && v // an error means that the page is changing to the next
}

// sees waits until the page shows a text.
func (b *browser) sees(text string) {
	b.Helper()
	b.until("the page shows "+text, func() bool { return b.shows(text) })
}

// until waits until something is true. Chromium sends no event for most of what a page does, so ok
// is called again and again.
func (b *browser) until(what string, ok func() bool) {
	b.Helper()
	b.within(patience, what, ok)
}

// within is until with another limit.
func (b *browser) within(limit time.Duration, what string, ok func() bool) {
	b.Helper()
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if ok() {
			return
		}
	}
	b.Fatalf("waited in vain until %s:\n%s", what, b.eval("location.href + '\\n' + document.body.innerText"))
}

// click clicks on the first element that a CSS selector finds. It looks again for an element that
// the page has replaced meanwhile, as lists that refresh themselves do.
func (b *browser) click(selector string) {
	b.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := chromedp.Do(b.ctx, chromedp.Click(chromedp.CSS(selector)))
		if err == nil {
			return
		}
		if !strings.Contains(err.Error(), "Could not find node") || time.Now().After(end) {
			b.Fatalf("%s: %v", selector, err)
		}
	}
}

// fill waits for the button of a form, types into fields, given as names and values, and presses
// the button.
func (b *browser) fill(button string, fields ...string) {
	b.Helper()
	quoted, _ := json.Marshal(button)
	found := `[...document.querySelectorAll("main button")].find(b => b.innerText === ` + string(quoted) + `)`
	b.until("there is a button "+button, func() bool {
		v, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`document.readyState === "complete" && !!`+found))
		return err == nil && v
	})
	for i := 0; i < len(fields); i += 2 {
		b.do(chromedp.SetValue(chromedp.CSS(`main [name="`+fields[i]+`"]`), fields[i+1]))
	}
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[any](found+`.click()`)); err != nil && !isLeaving(err) {
		b.Fatal(err)
	}
}

// looked has the pages that everyLook has checked. Tests with several rounds open a page again.
var looked sync.Map

// everyLook checks the open page in both themes, on a desktop and on a phone.
func (b *browser) everyLook(page string) {
	b.Helper()
	if _, again := looked.LoadOrStore(page, true); again {
		return
	}
	defer b.look(b.theme, 1280, 900)
	for _, theme := range []string{"light", "dark"} {
		for _, width := range []int64{1280, 390} {
			name := fmt.Sprintf("%s %s %d", page, theme, width)
			b.look(theme, width, 844)
			b.fits(name)
			b.isAccessible(name)
			b.keep(name)
		}
	}
}

// fits checks that nothing is cut off at the side of the page.
func (b *browser) fits(what string) {
	b.Helper()
	if wide := b.eval(`document.documentElement.scrollWidth > innerWidth ? "cut off" : [...document.querySelectorAll("main h1, main label, main .button, main td")]
		.filter(e => e.offsetParent && !e.closest(".scroll") && e.getBoundingClientRect().right > innerWidth + 1).map(e => e.innerText).join("; ")`); wide != "" {
		b.Errorf("%s: too wide: %s", what, wide)
	}
}

// isAccessible checks the page with all default rules of axe-core, which needs scripts.
func (b *browser) isAccessible(what string) {
	b.Helper()
	if b.eval(`matchMedia("(scripting: none)").matches`) == "true" {
		return
	}
	if b.eval(`typeof axe`) == "undefined" {
		source, err := os.ReadFile(filepath.Join(packages.NPM(b.TB, "axe-core@4.14.2"), "axe-core", "axe.min.js"))
		if err != nil {
			b.Fatal(err)
		}
		b.eval(string(source) + ";0")
	}
	b.eval(`window.violations = null; axe.run({resultTypes: ["violations"], preload: false}).then(
		r => r.violations.map(v => v.id + ": " + v.nodes[0].html).join("; "), String).then(text => { violations = text; }); 0`)
	b.until("axe-core has finished", func() bool { return b.eval(`violations !== null`) == "true" })
	if found := b.eval(`violations`); found != "" {
		b.Errorf("%s: axe-core: %s", what, found)
	}
}

// keep writes a picture of the page, if the environment asks for pictures.
func (b *browser) keep(name string) {
	b.Helper()
	dir := os.Getenv("WEIR_SCREENSHOTS")
	if dir == "" {
		return
	}
	picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, strings.ReplaceAll(name, " ", "-")+".png"), picture, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}
