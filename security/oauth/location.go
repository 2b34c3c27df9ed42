package oauth

import (
	"errors"
	"net/url"

	"weir/internal/text/weburl"
)

// parseLocation parses the URL of a set of keys. The scheme of the result is file, http or https.
func parseLocation(text string) (*url.URL, error) {
	if text == "" {
		return nil, errors.New("no URL is set for the token issuer's keys (JWKS)")
	}
	u, err := url.Parse(text)
	if err == nil && u.Scheme != "file" && u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("it must begin with file:///, http:// or https://")
	}
	if err != nil || u.Scheme != "file" {
		return weburl.Parse(text)
	}
	return u, nil
}
