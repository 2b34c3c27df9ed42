package console

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"
)

// certified logs a user in with the certificate and the private key in the files of a form.
func (s *Console) certified(ctx context.Context, r *http.Request) (*cluster, error) {
	var text bytes.Buffer
	if r.MultipartForm != nil {
		for _, head := range r.MultipartForm.File["certificate"] {
			f, err := head.Open()
			if err != nil {
				return nil, err
			}
			_, err = io.Copy(&text, f) // the length of the whole form is limited
			f.Close()
			if err != nil {
				return nil, err
			}
			text.WriteByte('\n')
		}
	}
	pair, err := tls.X509KeyPair(text.Bytes(), text.Bytes())
	if err != nil {
		return nil, &denial{"Choose PEM files with a certificate and its private key, which must not be encrypted."}
	}
	config := s.config
	config.Dial = s.config.DialWith(pair)
	// A client takes a refused certificate for a lost connection, and tries again for a long time.
	login, err := newCluster(config, "", kgo.RequestRetries(0))
	if err != nil {
		return nil, err
	}
	defer login.Close()
	if err := login.Client.Ping(ctx); err != nil {
		if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "remote error" {
			return nil, &denial{"The broker does not accept this certificate."}
		}
		return nil, err
	}
	return newCluster(config, pair.Leaf.Subject.String())
}

// denial is the error of a login that the user can repeat.
type denial struct{ text string }

func (d *denial) Error() string { return d.text }
