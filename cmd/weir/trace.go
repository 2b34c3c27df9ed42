package main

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

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/services/console"
)

func traceCommand(p process) *cobra.Command {
	var f clusterFlags
	var id, addresses string
	c := &cobra.Command{
		Use:   "trace",
		Short: "Show a client's requests live",
		Long: `Show a client's requests to a Weir broker and the broker's responses, until Ctrl-C. Records and
passwords are omitted.

An address without a scheme uses HTTPS if the port has TLS. Credentials that are configured for TLS
are sent to another host over plain HTTP only if --at has an http:// address.`,
		Example: `  weir trace --client-id billing
  weir trace --at 127.0.0.1:8092
  weir trace --bootstrap-server kafka:9092`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return interruptible(func(ctx context.Context) error {
				from := f.sourceFor(p)
				consoles, clusterID := strings.Split(addresses, ","), ""
				if f.isGiven("bootstrap-server") || !c.Flags().Changed("at") {
					found, foundID, err := findConsoles(ctx, from)
					if err != nil {
						return err
					}
					if clusterID = foundID; len(found) > 0 && !c.Flags().Changed("at") {
						consoles = found
					}
				} else if _, err := from.Load(); err != nil { // prints the file's warnings
					return err
				}
				return traceAll(ctx, p, consoles, clusterID, id, from.File)
			})
		},
	}
	f.add(c.Flags(), "", "trace all brokers in the cluster of the broker at `host:port`, using port 8092 "+
		"of their hosts, or the consoles in --at")
	c.Flags().StringVar(&id, "client-id", "", "show only clients with this `client.id`")
	c.Flags().StringVar(&addresses, "at", "127.0.0.1:8092",
		"the `address` of the broker's console, which the broker prints when it is ready; or a comma-separated list")
	return c
}

// findConsoles returns the addresses of the consoles of all brokers of a cluster and its id, or none
// if no cluster is named.
func findConsoles(ctx context.Context, from client.Source) (consoles []string, clusterID string, err error) {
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

// traceAll shows the requests to several brokers, until one of them ends the connection.
func traceAll(ctx context.Context, p process, consoles []string, clusterID, id, file string) error {
	user, err := loadWebUser(file)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines, warnings := &lockedWriter{out: p.out}, &lockedWriter{out: p.err}
	ended := make(chan error, len(consoles))
	for _, address := range consoles {
		go func() {
			c, err := newConsoleClient(user, address, warnings)
			if err == nil {
				c.clusterID = clusterID
				err = runTrace(ctx, lines, c, id)
				err = fmt.Errorf("%s: %w", c, err)
			}
			ended <- err
		}()
	}
	err = <-ended
	cancel()
	for range consoles[1:] {
		<-ended // logs out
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
