package client

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"weir/internal/lazyregexp"
)

// envProvider is Kafka's config provider for environment variables (KIP-887).
const envProvider = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"

// variable matches ${provider:name}, and ${provider::name}, which has an empty path.
var variable = lazyregexp.New(`\$\{([^}:]*)::?([^}:]*)\}`)

// expandEnvironment replaces the variables of the providers in config.providers whose class is
// envProvider. All other text is literal. So is a variable that cannot be resolved, as in Kafka, for which
// warn is called. In a config of the connection it is an error, so that its name is not sent as a password.
func (p Properties) expandEnvironment(warn func(error)) error {
	allowed := map[string]*regexp.Regexp{} // the names that each provider may read
	for name := range strings.SplitSeq(p["config.providers"], ",") {
		name = strings.TrimSpace(name)
		if p["config.providers."+name+".class"] != envProvider {
			continue
		}
		key := "config.providers." + name + ".param.allowlist.pattern"
		pattern, err := regexp.Compile("^(?:" + cmp.Or(p[key], ".*") + ")$")
		if err != nil {
			return fmt.Errorf("%s is invalid: %w", key, err)
		}
		allowed[name] = pattern
	}
	if len(allowed) == 0 {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(p)) {
		var err error
		p[key] = variable().ReplaceAllStringFunc(p[key], func(text string) string {
			parts := variable().FindStringSubmatch(text)
			pattern, name := allowed[parts[1]], parts[2]
			value, isSet := os.LookupEnv(name)
			switch {
			case pattern == nil:
			case !pattern.MatchString(name):
				err = fmt.Errorf("%s: the environment variable %s is not allowed: add it to "+
					"config.providers.%s.param.allowlist.pattern", key, name, parts[1])
			case !isSet:
				err = fmt.Errorf("%s: the environment variable %s is not set", key, name)
			default:
				return value
			}
			return text
		})
		if err != nil && isConnectionKey(key) {
			return err
		}
		if err != nil {
			warn(err)
		}
	}
	return nil
}

// isConnectionKey reports whether a config says how to connect to the brokers.
func isConnectionKey(key string) bool {
	return key == "bootstrap.servers" || key == "security.protocol" ||
		strings.HasPrefix(key, "sasl.") || strings.HasPrefix(key, "ssl.")
}
