package weburl

import (
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// Parse parses an absolute URL with the scheme http or https. Unlike url.Parse, it refuses a URL
// that no request could reach, because it lacks a host or has an impossible port. The error does
// not repeat the URL, which may contain a password.
func Parse(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil {
		var detail *url.Error
		if errors.As(err, &detail) && !strings.Contains(text, "@") {
			return nil, detail.Err
		}
		return nil, errors.New("it is not a URL")
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("it must begin with http:// or https://")
	}
	return u, CheckHost(u)
}

// CheckHost returns an error if a URL has no host or an impossible port.
func CheckHost(u *url.URL) error {
	if u.Hostname() == "" {
		return errors.New("it has no host")
	}
	if strings.HasSuffix(u.Host, ":") { // as of http://registry:$PORT
		return errors.New("there is no port after the colon")
	}
	if text := u.Port(); text != "" {
		if port, err := strconv.ParseUint(text, 10, 16); err != nil || port == 0 {
			return errors.New("its port must be a number from 1 to 65535")
		}
	}
	return nil
}

// IsLoopback reports whether only this machine can reach a host.
func IsLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}
