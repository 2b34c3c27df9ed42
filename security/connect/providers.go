package connect

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"

	"weir/internal/text/lazyregexp"
)

// envProvider is Kafka's config provider for environment variables (KIP-887).
const envProvider = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"

// variable matches ${provider:name}, and ${provider::name}, which has an empty path.
var variable = lazyregexp.New(`\$\{([^}:]*)::?([^}:]*)\}`)

// ExpandProviders replaces the variables of the providers in config.providers whose class is envProvider.
// All other text is literal. So is a variable that cannot be resolved, as in Kafka; unresolved has the
// reasons, by config.
func (p Properties) ExpandProviders() (unresolved map[string]error, err error) {
	allowed := map[string]*regexp.Regexp{} // the names that each provider may read
	for name := range strings.SplitSeq(p["config.providers"], ",") {
		name = strings.TrimSpace(name)
		if p["config.providers."+name+".class"] != envProvider {
			continue
		}
		key := "config.providers." + name + ".param.allowlist.pattern"
		pattern, err := regexp.Compile("^(?:" + cmp.Or(p[key], ".*") + ")$")
		if err != nil {
			return nil, fmt.Errorf("%s is invalid: %w", key, err)
		}
		allowed[name] = pattern
	}
	unresolved = map[string]error{}
	for key := range p {
		p[key] = variable().ReplaceAllStringFunc(p[key], func(text string) string {
			parts := variable().FindStringSubmatch(text)
			pattern, name := allowed[parts[1]], parts[2]
			value, isSet := os.LookupEnv(name)
			switch {
			case pattern == nil:
			case !pattern.MatchString(name):
				unresolved[key] = fmt.Errorf("%s: the environment variable %s is not allowed: add it to "+
					"config.providers.%s.param.allowlist.pattern", key, name, parts[1])
			case !isSet:
				unresolved[key] = fmt.Errorf("%s: the environment variable %s is not set", key, name)
			default:
				return value
			}
			return text
		})
	}
	return unresolved, nil
}
