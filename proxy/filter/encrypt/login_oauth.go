package encrypt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// tokenAnswer is what an OAuth server answers (RFC 6749). The machines of Azure and Google answer
// in the same form, but Azure's send numbers as text.
type tokenAnswer struct {
	Token       string      `json:"access_token"`
	Lasts       json.Number `json:"expires_in"`
	Error       any         `json:"error"`
	Description string      `json:"error_description"`
}

// requestToken sends a request for a token. No error repeats a secret.
func requestToken(client *http.Client, q *http.Request) (*token, error) {
	r, err := exchangeJSON(client, q)
	if err != nil {
		return nil, fmt.Errorf("cannot get a token: %w", err)
	}
	var a tokenAnswer
	if err := json.Unmarshal(r.body, &a); err != nil && r.status == http.StatusOK {
		return nil, fmt.Errorf("cannot get a token: unexpected response from %s", q.URL.Host)
	}
	if r.status != http.StatusOK || a.Token == "" {
		return nil, r.noToken(q.URL.Host, fmt.Sprint(cmp.Or(a.Error, any("")), " ", a.Description))
	}
	seconds, _ := a.Lasts.Int64() // a server may leave it out
	return &token{text: a.Token, lifetime: time.Duration(seconds) * time.Second}, nil
}

// newForm returns a request with a form in its body.
func newForm(ctx context.Context, to string, form url.Values) (*http.Request, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, to, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, errors.New("the authentication URL is invalid")
	}
	q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return q, nil
}
