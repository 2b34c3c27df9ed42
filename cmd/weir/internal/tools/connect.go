package tools

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// connection has the options with which most tools connect to the cluster.
type connection struct{ server, config *flags.Option }

// loadClient reads a client's properties file. As in Kafka, it expands config providers, and librdkafka's
// configs have no effect. Tools that also take configs as options expand after they have merged those.
func loadClient(file string) (client.Properties, error) {
	p, err := client.Load(file)
	if err != nil {
		return nil, err
	}
	return p, p.ExpandProviders()
}

// properties reads the file of --command-config, and adds --bootstrap-server.
func (c connection) properties() (client.Properties, error) {
	p, err := loadClient(c.config.Text())
	if err != nil {
		return nil, err
	}
	p["bootstrap.servers"] = c.server.Text()
	return p, nil
}

// connect returns the admin client of a tool.
func (s Streams) connect(c connection, more ...kgo.Opt) (*client.Client, error) {
	p, err := c.properties()
	if err != nil {
		return nil, err
	}
	return client.New(p, client.Admin, s.Err, more...)
}

// connectEither returns the admin client of a tool that can also talk to controllers.
func (s Streams) connectEither(server, controller, config *flags.Option) (*client.Client, error) {
	if !controller.Given() {
		return s.connect(connection{server, config})
	}
	c, err := s.connect(connection{controller, config})
	if err == nil {
		c.ToControllers()
	}
	return c, err
}

// start parses the command line of a tool that has no special rules. It ignores arguments that are
// not options, prints the help, and returns an error if an option in need is missing. If done is
// true, the tool ends with the exit code.
func (s Streams) start(o *flags.Options, args []string, about string, need ...*flags.Option) (code int, done bool) {
	if err := o.Parse(args); err != nil {
		return s.misuse(err), true
	}
	if code, done := s.begin(o, o.Named("help"), o.Named("version"), about); done {
		return code, true
	}
	if err := o.Need(need...); err != nil {
		return s.misuse(err), true
	}
	return 0, false
}

// checkServers returns an error if an address in --bootstrap-server has no port.
func checkServers(servers string) error {
	if strings.TrimSpace(servers) == "" {
		return errors.New("Error while validating the bootstrap address\n")
	}
	for server := range strings.SplitSeq(strings.TrimRight(servers, ","), ",") {
		i := strings.LastIndex(server, ":")
		if i < 0 || !digits(server[i+1:]) {
			return errors.New("Please provide valid host:port like host1:9091,host2:9092\n")
		}
	}
	return nil
}

func digits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
