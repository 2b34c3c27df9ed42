package trace

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/services/console"
)

// FindConsoles returns the addresses of the consoles of all brokers of a cluster and its id, or none
// if no cluster is named.
func FindConsoles(ctx context.Context, from client.Source) (consoles []string, clusterID string, err error) {
	settings, err := from.Load()
	if err != nil || settings["bootstrap.servers"] == "" {
		return nil, "", err
	}
	settings.Default("default.api.timeout.ms", "10000")
	c, err := client.New(settings, "weir", io.Discard)
	if err != nil {
		return nil, "", err
	}
	defer c.Close()
	resp, err := c.Call(ctx, "listNodes", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return nil, "", fmt.Errorf("cannot connect to %s: %w", settings["bootstrap.servers"], err)
	}
	cluster := resp.(*kmsg.MetadataResponse)
	for _, b := range cluster.Brokers {
		consoles = append(consoles, net.JoinHostPort(b.Host, consolePort))
	}
	if cluster.ClusterID != nil {
		clusterID = *cluster.ClusterID
	}
	return consoles, clusterID, nil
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

// Options say which requests Run shows.
type Options struct {
	Consoles  []string // addresses, at least one
	ClusterID string   // the cluster that they must belong to, or "" for any
	ClientID  string   // "" for all clients
	File      string   // the properties file with the user's credentials, or ""
	SendsKey  bool     // the login form may get the private key of that file
}

// Run shows the requests to several brokers on out, until one of them closes the connection. It always returns an error.
func Run(ctx context.Context, o Options, out, errs io.Writer) error {
	user, err := loadWebUser(o.File)
	if err != nil {
		return err
	}
	user.sendsKey = o.SendsKey
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines, warnings := &lockedWriter{out: out}, &lockedWriter{out: errs}
	ended := make(chan error, len(o.Consoles))
	for _, address := range o.Consoles {
		go func() {
			c, err := newConsoleClient(user, address, warnings)
			if err == nil {
				c.clusterID = o.ClusterID
				err = runTrace(ctx, lines, c, o.ClientID)
				err = fmt.Errorf("%s: %w", c, err)
			}
			ended <- err
		}()
	}
	err = <-ended
	cancel()
	for range o.Consoles[1:] {
		<-ended //nolint:errcheck // it logs out; its error is the cancellation
	}
	return err
}

// runTrace shows the requests to one broker. It always returns an error, which says why it ended.
func runTrace(ctx context.Context, out io.Writer, c *consoleClient, id string) error {
	defer c.close(ctx)
	body, err := c.open(ctx, "/trace/events?client="+url.QueryEscape(id))
	if err != nil {
		return err
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, 1<<20)
	isEnd := false
	for lines.Scan() {
		isEnd = isEnd || lines.Text() == "event: end"
		data, ok := strings.CutPrefix(lines.Text(), "data:")
		if !ok {
			continue
		}
		if isEnd {
			return fmt.Errorf("the broker ended the trace: %s", strings.TrimSpace(data))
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
	return errors.Join(errors.New("the broker closed the connection: it has stopped, or the user's credentials or "+
		"permissions are no longer valid"), lines.Err())
}
