package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"weir/client"
	"weir/console"
	"weir/security/jaas"
)

func traceCommand(p process) *cobra.Command {
	var f clusterFlags
	var id, addresses string
	c := &cobra.Command{
		Use:   "trace",
		Short: "Show a client's requests live",
		Long: `Show a client's requests to a Weir broker and the broker's responses, until Ctrl-C. Records and
passwords are omitted.`,
		Example: `  weir trace --client-id billing
  weir trace --at 127.0.0.1:8092
  weir trace --bootstrap-server kafka:9092`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return interruptible(func(ctx context.Context) error {
				from := f.sourceFor(p)
				consoles := strings.Split(addresses, ",")
				if f.isGiven("bootstrap-server") || !c.Flags().Changed("at") {
					found, err := findConsoles(ctx, from)
					if err != nil {
						return err
					}
					if len(found) > 0 {
						consoles = found
					}
				}
				return traceAll(ctx, p.out, consoles, id, from.File)
			})
		},
	}
	f.add(c.Flags(), "", "trace all brokers in the cluster of the broker at `host:port`, using port 8092 "+
		"of their hosts")
	c.Flags().StringVar(&id, "client-id", "", "show only clients with this `client.id`")
	c.Flags().StringVar(&addresses, "at", "http://127.0.0.1:8092",
		"the `address` of the broker's console, which the broker prints when it is ready; or a comma-separated list")
	return c
}

// findConsoles returns the addresses of the consoles of all brokers of a cluster, or none if no
// cluster is named.
func findConsoles(ctx context.Context, from client.Source) ([]string, error) {
	settings, err := from.Load()
	if err != nil || settings["bootstrap.servers"] == "" {
		return nil, err
	}
	settings.Default("default.api.timeout.ms", "10000")
	c, err := client.New(settings, "weir", io.Discard)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", settings["bootstrap.servers"], err)
	}
	var consoles []string
	for _, b := range brokers {
		consoles = append(consoles, net.JoinHostPort(b.Host, consolePort))
	}
	return consoles, nil
}

// consolePort is the port of the default value of http.listeners. Kafka clients cannot read that
// setting.
const consolePort = "8092"

// lockedWriter lets several goroutines write whole lines.
type lockedWriter struct {
	lock sync.Mutex
	out  io.Writer
}

// Write implements io.Writer.
func (w *lockedWriter) Write(b []byte) (int, error) {
	w.lock.Lock()
	defer w.lock.Unlock()
	return w.out.Write(b)
}

// traceAll shows the requests to several brokers, until one of them ends the connection.
func traceAll(ctx context.Context, out io.Writer, consoles []string, id, file string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines := &lockedWriter{out: out}
	ended := make(chan error, len(consoles))
	for _, address := range consoles {
		address = strings.TrimRight(strings.TrimSpace(address), "/")
		if !strings.Contains(address, "://") {
			address = "http://" + address
		}
		go func() { ended <- runTrace(ctx, lines, address, id, file) }()
	}
	err := <-ended
	cancel()
	for range consoles[1:] {
		<-ended // logs out
	}
	return err
}

func runTrace(ctx context.Context, out io.Writer, address, id, file string) error {
	jar, err := cookiejar.New(nil)
	if err != nil {
		return err
	}
	web := &http.Client{Jar: jar}
	if file != "" {
		if err := webLogin(ctx, web, address, file); err != nil {
			return err
		}
		defer webLogout(ctx, web, address)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"/trace/events?client="+url.QueryEscape(id),
		nil)
	if err != nil {
		return err
	}
	resp, err := web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 500))
		return fmt.Errorf("%s: %s", address, strings.TrimSpace(string(reason)))
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		var x console.TraceLine
		if err := json.Unmarshal([]byte(data), &x); err != nil {
			return err
		}
		if x.Missed > 0 {
			fmt.Fprintf(out, "(%d requests are not shown: there are too many)\n", x.Missed)
		}
		fmt.Fprintf(out, "%s %s %s %s\n  > %s\n  < %s\n", x.Time.Local().Format("15:04:05.000"), x.Client, x.API,
			x.Took, x.Request, x.Response)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.Join(lines.Err(), errors.New("the broker closed the connection"))
}

// webLogout ends the login, because the broker keeps only some at a time.
func webLogout(ctx context.Context, web *http.Client, address string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address+"/logout", nil)
	if err != nil {
		return
	}
	if resp, err := web.Do(req); err == nil {
		resp.Body.Close()
	}
}

// webLogin logs in to the console as the user of a properties file. Without a user, the console may
// need no login.
func webLogin(ctx context.Context, web *http.Client, address, file string) error {
	p, err := client.Load(file)
	if err != nil {
		return err
	}
	if p["sasl.jaas.config"] == "" && p["ssl.keystore.location"] == "" && p["ssl.keystore.key"] == "" {
		return nil
	}
	form := ""
	kind := "application/x-www-form-urlencoded"
	wrong := "the user name or password"
	if p["sasl.jaas.config"] == "" && (p["ssl.keystore.location"] != "" || p["ssl.keystore.key"] != "") {
		wrong = "the certificate"
		if form, kind, err = certificateForm(p); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	} else {
		user, err := jaas.ParseSetting(p["sasl.jaas.config"])
		if err != nil {
			return fmt.Errorf("%s: sasl.jaas.config: %w", file, err)
		}
		form = url.Values{"user": {user.Options["username"]}, "password": {user.Options["password"]}}.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address+"/login", strings.NewReader(form))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", kind)
	resp, err := web.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%s: authentication failed: %s in %s is wrong", address, wrong, file)
	}
	// After a login, the console redirects to a page that may fail by itself.
	if resp.StatusCode >= http.StatusBadRequest && resp.Request.Method == http.MethodPost {
		return fmt.Errorf("%s: authentication failed with status %s", address, resp.Status)
	}
	return nil
}

// certificateForm returns the form that logs in with the certificate and the key of a PEM store.
func certificateForm(p client.Properties) (body, kind string, err error) {
	text := p["ssl.keystore.key"] + "\n" + p["ssl.keystore.certificate.chain"]
	if store := p["ssl.keystore.location"]; store != "" {
		b, err := os.ReadFile(store)
		if err != nil {
			return "", "", fmt.Errorf("ssl.keystore.location: %w", err)
		}
		text = string(b)
	}
	if !strings.Contains(text, "-----BEGIN ") {
		return "", "", errors.New("the console accepts only certificates in PEM format: set ssl.keystore.type=PEM")
	}
	var out strings.Builder
	form := multipart.NewWriter(&out)
	part, err := form.CreateFormFile("certificate", "client.pem")
	if err != nil {
		return "", "", err
	}
	_, err = io.WriteString(part, text)
	err = errors.Join(err, form.Close())
	return out.String(), form.FormDataContentType(), err
}
