package console

import (
	"context"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// sources is the folder of the console.
const sources = "../../services/console"

// used is what the tests have done in a browser: the pages that were open, the buttons that were
// pressed, each with its page, and the requests to the console.
var used struct {
	sync.Mutex
	pages, buttons, requests map[string]bool
}

func use(kind *map[string]bool, what string) {
	used.Lock()
	defer used.Unlock()
	if *kind == nil {
		*kind = map[string]bool{}
	}
	(*kind)[what] = true
}

// noting runs in each page. A form without a button is sent with the Enter key.
const noting = `
const pageOf = e => e.closest("main")?.dataset.page ?? "layout";
addEventListener("DOMContentLoaded", () => noteUse("page", document.getElementById("main")?.dataset.page ?? ""));
addEventListener("submit", e => noteUse("button", pageOf(e.target) + ": " + (e.submitter?.textContent ?? "Enter")), true);
addEventListener("click", e => { if (e.target.matches("button[type=button]")) noteUse("button", pageOf(e.target) + ": " + e.target.textContent); }, true);`

// note makes the browser remember what is used.
func (b *browser) note() {
	b.Helper()
	b.do(chromedp.ExposeFunc("noteUse", func(_ context.Context, what []string) (chromedp.Void, error) {
		if what[0] == "page" {
			use(&used.pages, what[1])
		} else {
			use(&used.buttons, what[1])
		}
		return chromedp.Void{}, nil
	}))
	if _, err := chromedp.Call(b.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: noting}); err != nil {
		b.Fatal(err)
	}
	err := chromedp.Listen(b.ctx, func(event any) {
		if e, ok := event.(*network.EventRequestWillBeSent); ok {
			use(&used.requests, e.Request.Method+" "+e.Request.URL)
		}
	})
	if err != nil {
		b.Fatal(err)
	}
}

// This test is the last of the package. It fails if the console has a page, a button or an address
// that no test before it has used in a browser.
func TestNothingIsLeftOut(t *testing.T) {
	if flag.Lookup("test.run").Value.String() != "" || flag.Lookup("test.skip").Value.String() != "" {
		t.Skip("only some of the tests have run")
	}
	if used.requests == nil {
		t.Skip("there was no browser")
	}
	used.Lock()
	defer used.Unlock()
	files, _ := filepath.Glob(sources + "/pages/*.html")
	form, button := regexp.MustCompile(`(?s)<form.*?</form>`), regexp.MustCompile(`<button[^>]*>([^<]*)</button>`)
	confirmations := confirmationButtons(t)
	for _, label := range confirmations {
		if !isPressed("parts", label) {
			t.Errorf("no test presses the confirmation %q", label)
		}
	}
	for _, name := range files {
		source := read(t, name)
		name = strings.TrimSuffix(filepath.Base(name), ".html")
		if !used.pages[name] && name != "layout" && name != "parts" {
			t.Errorf("no test opens the page %s", name)
		}
		if strings.Contains(source, `{{template "confirm"`) &&
			!slices.ContainsFunc(confirmations, func(label string) bool { return isPressed(name, label) }) {
			t.Errorf("no test confirms on the page %s", name)
		}
		for _, f := range form.FindAllString(source, -1) {
			buttons := button.FindAllStringSubmatch(f, -1)
			if buttons == nil {
				buttons = [][]string{{"", "Enter"}}
			}
			for _, b := range buttons {
				if b[1] != "{{.Button}}" && !isPressed(name, b[1]) { // confirmations are checked above
					t.Errorf("no test presses the button %q of the page %s", b[1], name)
				}
			}
		}
	}
	for _, pattern := range unusedPatterns(t) {
		t.Errorf("no test uses %s", pattern)
	}
}

// confirmationButtons returns the labels of the template "confirm", which are in the handlers.
func confirmationButtons(t *testing.T) (labels []string) {
	t.Helper()
	files, _ := filepath.Glob(sources + "/*.go")
	label := regexp.MustCompile(`\bButton(?::| =) +"([^"]+)"`)
	for _, name := range files {
		for _, m := range label.FindAllStringSubmatch(read(t, name), -1) {
			labels = append(labels, m[1])
		}
	}
	if len(labels) < 10 {
		t.Fatalf("the source of the console has only the confirmations %q", labels)
	}
	return labels
}

// isPressed reports whether a test has pressed a button of a page. Any page can have the buttons of
// parts.html.
func isPressed(page, button string) bool {
	if page != "parts" {
		return used.buttons[page+": "+button]
	}
	for pressed := range used.buttons {
		if strings.HasSuffix(pressed, ": "+button) {
			return true
		}
	}
	return false
}

// unusedPatterns returns the patterns of the console's addresses that match no request.
func unusedPatterns(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, m := range regexp.MustCompile(`s\.(page|form|serve|admit|events|route)\("([^"]+)",`).FindAllStringSubmatch(read(t, sources+"/routes.go"), -1) {
		if m[1] == "form" {
			all = append(all, "GET "+m[2], "POST "+m[2])
		} else {
			all = append(all, m[2])
		}
	}
	if len(all) < 20 {
		t.Fatalf("the source of the console names only the addresses %q", all)
	}
	mux := http.NewServeMux()
	for _, pattern := range all {
		mux.Handle(pattern, http.NotFoundHandler())
	}
	for request := range used.requests {
		method, address, _ := strings.Cut(request, " ")
		r, err := http.NewRequest(method, address, nil)
		if err != nil {
			continue // such as data: of an image
		}
		_, pattern := mux.Handler(r)
		all = slices.DeleteFunc(all, func(p string) bool { return p == pattern })
	}
	return all
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
