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
// envProvider. All other text is literal. Unlike in Kafka, a variable that cannot be resolved is an
// error, so that its name is not sent as a password.
func (p Properties) expandEnvironment() error {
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
	var err error
	for _, key := range slices.Sorted(maps.Keys(p)) {
		p[key] = variable().ReplaceAllStringFunc(p[key], func(text string) string {
			parts := variable().FindStringSubmatch(text)
			pattern, name := allowed[parts[1]], parts[2]
			value, isSet := os.LookupEnv(name)
			switch {
			case pattern == nil:
				return text
			case !pattern.MatchString(name):
				err = fmt.Errorf("%s: the environment variable %s is not allowed: add it to "+
					"config.providers.%s.param.allowlist.pattern", key, name, parts[1])
			case !isSet:
				err = fmt.Errorf("%s: the environment variable %s is not set", key, name)
			}
			return value
		})
		if err != nil {
			return err
		}
	}
	return nil
}
