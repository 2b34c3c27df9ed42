package otel

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"

	"weir/internal/text/weburl"
)

// settings has the values of the environment variables.
type settings struct {
	url        *url.URL
	headers    http.Header
	tls        *tls.Config // nil for Go's default
	gzip       bool
	timeout    time.Duration
	retryPause time.Duration // before a message is sent again
	resource   []*common.KeyValue
	sampler    sampler
	queueSize  int           // maximum number of spans in the queue
	batchSize  int           // maximum number of spans in a message
	maxDelay   time.Duration // how long a span waits for other spans
	closeWait  time.Duration // how long Close waits for the collector
}

// variables has the environment variables that begin with OTEL_ and are not empty.
type variables map[string]string

// readSettings returns the settings, or nil if the variables do not enable spans. An error means
// that no spans can be exported. A warning means that a variable is invalid, and its default is
// used.
func readSettings(environ []string) (s *settings, warnings []error, err error) {
	v := variables{}
	for _, pair := range environ {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OTEL_") &&
			strings.TrimSpace(value) != "" {
			v[name] = strings.TrimSpace(value)
		}
	}
	exporter := v["OTEL_TRACES_EXPORTER"]
	if _, endpoint := v.exporterSetting("ENDPOINT"); endpoint == "" && exporter == "" ||
		exporter == "none" ||
		strings.EqualFold(v["OTEL_SDK_DISABLED"], "true") {
		return nil, nil, nil
	}
	if exporter != "" && exporter != "otlp" {
		return nil, nil, fmt.Errorf("OTEL_TRACES_EXPORTER: %s is not supported, only otlp and none",
			exporter)
	}
	if name, p := v.exporterSetting("PROTOCOL"); p != "" && p != "http/protobuf" {
		return nil, nil, fmt.Errorf("%s: %s is not supported, only http/protobuf: the collector "+
			"usually has port 4318 for it", name, p)
	}
	s = &settings{headers: http.Header{}, retryPause: firstPause, closeWait: closeWait}
	if s.url, err = v.endpointURL(); err != nil {
		return nil, nil, err
	}
	if s.tls, err = v.tlsConfig(); err != nil {
		return nil, nil, err
	}
	warn := func(err error) {
		if err != nil {
			warnings = append(warnings, err)
		}
	}
	name, list := v.exporterSetting("HEADERS")
	warn(eachPair(name, list, func(key, value string) { s.headers.Set(key, value) }))
	s.addAttribute("service.name", v["OTEL_SERVICE_NAME"])
	warn(eachPair("OTEL_RESOURCE_ATTRIBUTES", v["OTEL_RESOURCE_ATTRIBUTES"], s.addAttribute))
	s.addAttribute("service.name", "weir")
	if name, c := v.exporterSetting("COMPRESSION"); c == "gzip" {
		s.gzip = true
	} else if c != "" && c != "none" {
		warn(fmt.Errorf("%s: %s is not supported, only gzip and none", name, c))
	}
	s.sampler, err = v.readSampler()
	warn(err)
	positiveNumber := func(name, value string, otherwise int) int {
		n, err := strconv.Atoi(value)
		if value != "" && (err != nil || n <= 0 || n > math.MaxInt32) {
			warn(fmt.Errorf("%s: %q is not a positive number", name, value))
		}
		if err != nil || n <= 0 || n > math.MaxInt32 {
			return otherwise
		}
		return n
	}
	name, value := v.exporterSetting("TIMEOUT")
	s.timeout = time.Duration(positiveNumber(name, value, 10_000)) * time.Millisecond
	s.maxDelay = time.Duration(positiveNumber("OTEL_BSP_SCHEDULE_DELAY", v["OTEL_BSP_SCHEDULE_DELAY"],
		5000)) * time.Millisecond
	s.queueSize = min(positiveNumber("OTEL_BSP_MAX_QUEUE_SIZE", v["OTEL_BSP_MAX_QUEUE_SIZE"], 2048),
		maxQueue)
	s.batchSize = min(positiveNumber("OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
		v["OTEL_BSP_MAX_EXPORT_BATCH_SIZE"],
		512), s.queueSize)
	return s, warnings, nil
}

// maxQueue limits the memory of the queue to about 100 MB, if the spans have no long names.
const maxQueue = 100_000

// exporterSetting returns a setting of the exporter. The variable for traces takes precedence over
// the variable for all signals.
func (v variables) exporterSetting(setting string) (name, value string) {
	if name = "OTEL_EXPORTER_OTLP_TRACES_" + setting; v[name] != "" {
		return name, v[name]
	}
	name = "OTEL_EXPORTER_OTLP_" + setting
	return name, v[name]
}

// endpointURL returns the address for spans. If only the address for all signals is set, endpoint
// adds the path for traces.
func (v variables) endpointURL() (*url.URL, error) {
	name, text := v.exporterSetting("ENDPOINT")
	if text == "" {
		text = "http://localhost:4318"
	}
	u, err := weburl.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if name == "OTEL_EXPORTER_OTLP_ENDPOINT" {
		u = u.JoinPath("v1/traces")
	}
	return u, nil
}

// tlsConfig returns the certificates for the connection to the collector.
func (v variables) tlsConfig() (*tls.Config, error) {
	c := &tls.Config{}
	name, file := v.exporterSetting("CERTIFICATE")
	if file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s: there is no certificate in %s", name, file)
		}
	}
	name, own := v.exporterSetting("CLIENT_CERTIFICATE")
	_, key := v.exporterSetting("CLIENT_KEY")
	if own != "" || key != "" {
		pair, err := tls.LoadX509KeyPair(own, key)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// addAttribute adds an attribute of the resource, unless the attribute already has a value or the
// new value is empty.
func (s *settings) addAttribute(key, value string) {
	if value != "" && !slices.ContainsFunc(s.resource, func(a *common.KeyValue) bool {
		return a.Key == key
	}) {
		s.resource = append(s.resource, attribute(Text(key), Text(value)))
	}
}

// eachPair splits text such as a=1,b=2. Values are URL-encoded. The error does not contain them,
// because headers can be secret.
func eachPair(name, list string, each func(key, value string)) (err error) {
	for item := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(item) == "" {
			continue
		}
		key, value, ok := strings.Cut(item, "=")
		plain, bad := url.PathUnescape(strings.TrimSpace(value))
		if key = strings.TrimSpace(key); !ok || key == "" || bad != nil {
			err = fmt.Errorf("%s: an entry is not of the form key=value", name)
			continue
		}
		each(key, plain)
	}
	return err
}

// sampler decides which requests get a span.
type sampler struct {
	follow bool   // use the decision of the trace that the records belong to
	limit  uint64 // other requests have a span if a part of the trace id is below this limit
}

// allTraces is the number of possible values of that part of the trace id.
const allTraces = 1 << 63

// readSampler reads which requests get a span. With an invalid setting, all of them do.
func (v variables) readSampler() (sampler, error) {
	kind, follow := strings.CutPrefix(v["OTEL_TRACES_SAMPLER"], "parentbased_")
	switch kind {
	case "always_on":
		return sampler{follow, allTraces}, nil
	case "always_off":
		return sampler{follow, 0}, nil
	case "traceidratio":
		arg := v["OTEL_TRACES_SAMPLER_ARG"]
		ratio, err := strconv.ParseFloat(arg, 64)
		if arg == "" {
			ratio = 1
			err = nil
		}
		if err != nil || !(ratio >= 0 && ratio <= 1) {
			err := fmt.Errorf("OTEL_TRACES_SAMPLER_ARG: %q is not a number from 0 to 1", arg)
			return sampler{follow, allTraces}, err
		}
		return sampler{follow, uint64(ratio * allTraces)}, nil
	case "":
		return sampler{true, allTraces}, nil
	}
	return sampler{true, allTraces}, fmt.Errorf("OTEL_TRACES_SAMPLER: %s is not supported, only always_on, "+
		"always_off and traceidratio, optionally prefixed with parentbased_",
		v["OTEL_TRACES_SAMPLER"])
}

func (s *sampler) isOff() bool { return !s.follow && s.limit == 0 }

// isSampled decides like OpenTelemetry's SDKs, so that a trace is either complete or absent.
func (s *sampler) isSampled(trace [16]byte, from []origin) bool {
	if s.follow && len(from) > 0 {
		return slices.ContainsFunc(from, func(o origin) bool { return o.sampled })
	}
	return binary.BigEndian.Uint64(trace[8:])>>1 < s.limit
}
