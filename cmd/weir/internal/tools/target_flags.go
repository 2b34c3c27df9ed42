package tools

import (
	"errors"
	"fmt"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// target are the options of the tools that manage a cluster through its brokers or its controllers.
type target struct{ servers, controllers, config *flags.Argument }

// newTarget declares the options. letters are their short names, if there are any.
func newTarget(p *flags.Parser, required bool, letters ...string) *target {
	names := [][]string{{"--bootstrap-server"}, {"--bootstrap-controller"}, {"--command-config"}}
	for i, letter := range letters {
		names[i] = append(names[i], letter)
	}
	g := p.OneOf(required)
	return &target{
		servers:     g.Option(names[0]...).Help("The brokers to connect to first, as host:port,host:port."),
		controllers: g.Option(names[1]...).Help("The controllers to connect to first, as host:port,host:port."),
		config:      p.Option(names[2]...).Help("A properties file for the admin client."),
	}
}

// connect makes the admin client.
func (t *target) connect(s Streams, p client.Properties) (*client.Client, error) {
	if t.controllers.Given() {
		p["bootstrap.servers"] = t.controllers.Text()
	} else {
		p["bootstrap.servers"] = t.servers.Text()
	}
	c, err := client.New(p, client.Admin, s.Err)
	if err == nil && t.controllers.Given() {
		c.ToControllers()
	}
	return c, err
}

// open reads the properties file and makes the admin client.
func (t *target) open(s Streams) (*client.Client, error) {
	p, err := loadClient(t.config.Text())
	if err != nil {
		return nil, err
	}
	return t.connect(s, p)
}

// ended prints the error of a tool, if there is any, and returns the exit code.
func (s Streams) ended(err error) int {
	if err == nil {
		return 0
	}
	fmt.Fprintln(s.Err, err)
	return 1
}

// unsupported reports whether an error means that the cluster lacks an API.
func unsupported(err error) bool {
	var e *client.Exception
	return errors.As(err, &e) && e.Class == "org.apache.kafka.common.errors.UnsupportedVersionException"
}
