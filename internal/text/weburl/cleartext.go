package weburl

import (
	"fmt"
	"io"
)

// WarnIfClearText prints a warning if an address is an http: URL. Commands call it before they send
// credentials there; what describes them, such as "the password".
func WarnIfClearText(w io.Writer, what, address string) {
	if u, err := Parse(address); err == nil && u.Scheme == "http" {
		fmt.Fprintf(w, "warning: sending %s to http://%s in clear text; use HTTPS\n", what, u.Host)
	}
}
