package console

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"weir/internal/net/httpmemory"
)

// TestLongForms shows a form again if there is memory for what was typed.
func TestLongForms(t *testing.T) {
	const length = 10 << 20
	s := start(t)
	s.create("orders", 1)
	budget := httpmemory.New(0)
	for typed, isShown := range map[string]bool{"x": true, `"`: false} {
		form := url.Values{"value": {strings.Repeat(typed, length)}, "key": {"short"}, "partition": {"99"}}
		r := httptest.NewRequest(http.MethodPost, "/topics/orders/produce", strings.NewReader(form.Encode()))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		budget.Serve(s.pages).ServeHTTP(w, r)
		page := w.Body.String()
		if w.Code != http.StatusUnprocessableEntity && w.Code != http.StatusBadRequest {
			t.Errorf("status %d: %.500s", w.Code, page)
		}
		if !strings.Contains(page, "no partition 99") || !strings.Contains(page, "short") {
			t.Errorf("the page does not show the mistake: %.3000s", page)
		}
		if isShown != (len(page) > length) || isShown == strings.Contains(page, "too long to be shown again") {
			t.Errorf("after a form with %q, the page has %d bytes", typed, len(page))
		}
	}
}

// TestBusyPages shows why there is no page, if other requests hold the memory.
func TestBusyPages(t *testing.T) {
	p := failed(httpmemory.ErrBusy)
	if text, _ := p.Data.(string); p.Status != http.StatusServiceUnavailable || !strings.Contains(text, "try again") {
		t.Errorf("%+v", p)
	}
}
