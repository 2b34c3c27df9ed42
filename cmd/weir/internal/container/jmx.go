package container

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"time"

	"weir/config"
)

// acceptPause follows a failure that can pass, such as a lack of file descriptors.
const acceptPause = 100 * time.Millisecond

// OpenJMXPort accepts and closes connections at KAFKA_JMX_PORT, because launchers wait for that port. Call it
// when the broker has started, so that it takes no port that the broker needs. It does nothing outside the image.
func OpenJMXPort(environ []string, s *config.Static, log *slog.Logger) (closePort func()) {
	var open []net.Listener
	if port := strings.TrimSpace(s.Other("jmx.port")); port != "" && IsContainer(environ) {
		for _, address := range besideKafka(s.String("listeners"), s.String("controller.listener.names"), port) {
			l, err := net.Listen("tcp", address)
			if err != nil {
				log.Warn("cannot open KAFKA_JMX_PORT, which some launchers wait for: choose a free port, or unset it", "error", err.Error())
				continue
			}
			log.Info("KAFKA_JMX_PORT only accepts and closes connections: Weir has no JMX", "address", address)
			open = append(open, l)
			go closeConnections(l)
		}
	}
	return func() {
		for _, l := range open {
			l.Close()
		}
	}
}

func closeConnections(l net.Listener) {
	for {
		switch c, err := l.Accept(); {
		case err == nil:
			c.Close()
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(acceptPause) // the error would repeat immediately
		}
	}
}
