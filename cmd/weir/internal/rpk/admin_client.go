package rpk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
)

var errUnavailable = errors.New("503 Service Unavailable")

// getAdmin decodes the first successful response of the admin ports, and returns its address and header.
func (c *cli) getAdmin(ctx context.Context, addresses []string, path string, body any) (string, http.Header, error) {
	if c.options.usesTLS("admin.tls.") || strings.Contains(strings.ToLower(c.options["admin.hosts"]), "https://") {
		return "", nil, errors.New("the admin port of this image has no TLS: use --brokers instead of the admin options")
	}
	err := errors.New("admin.hosts has no address")
	for _, address := range addresses {
		var header http.Header
		if header, err = getJSON(ctx, "http://"+address+path, body); err == nil {
			return address, header, nil
		}
	}
	return "", nil, err
}

func getJSON(ctx context.Context, url string, body any) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	// Docker passes the host's HTTP_PROXY to containers, and that proxy cannot reach them.
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: startWait + attemptTimeout}
	resp, err := direct.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return resp.Header, json.NewDecoder(resp.Body).Decode(body)
	}
	var reason adminError
	_ = json.NewDecoder(resp.Body).Decode(&reason) // the status suffices
	if err = errors.New(resp.Status); resp.StatusCode == http.StatusServiceUnavailable {
		err = errUnavailable
	}
	return nil, fmt.Errorf("%s: %w: %s", url, err, reason.Message)
}

// brokerOfAdmin returns the Kafka address of a node in admin.hosts.
func (c *cli) brokerOfAdmin(ctx context.Context) (string, error) {
	address, header, err := c.getAdmin(ctx, c.options.addresses("admin.hosts", "9644"), readyPath, new(any))
	if err != nil {
		return "", err
	}
	host, _, err := net.SplitHostPort(address)
	return net.JoinHostPort(host, cmp.Or(header.Get(kafkaPortHeader), "9092")), err
}
