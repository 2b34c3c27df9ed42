package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"

	"weir/config"
)

// user is a name and its password.
type user struct{ name, password string }

// accounts are the users that the variables of Bitnami's images define.
type accounts struct {
	clients            []user
	broker, controller user // for connections of brokers and controllers
}

// accounts returns nil if there are no users. If the variables name no user for brokers, they
// connect as the first client, instead of a user whose password everybody knows.
func (v variables) accounts() (*accounts, error) {
	names, passwords := fields(v["KAFKA_CLIENT_USERS"]), fields(v["KAFKA_CLIENT_PASSWORDS"])
	broker := v.account("KAFKA_INTER_BROKER", "user")
	controller := v.account("KAFKA_CONTROLLER", "controller_user")
	if len(names)+len(passwords) > 0 || len(broker)+len(controller) == 0 && v.hasStandardUser() {
		names, passwords = orDefault(names, "user"), orDefault(passwords, standardPassword)
	}
	if len(names) != len(passwords) {
		return nil, fmt.Errorf("KAFKA_CLIENT_USERS has %d names, and KAFKA_CLIENT_PASSWORDS "+
			"has %d passwords: each user needs a password",
			len(names), len(passwords))
	}
	var a accounts
	for i, name := range names {
		a.clients = append(a.clients, user{name, passwords[i]})
	}
	all := slices.Concat(broker, a.clients, controller)
	if len(all) == 0 {
		return nil, nil
	}
	a.broker = all[0]
	a.controller = append(controller, a.broker)[0]
	return &a, nil
}

// bitnamiMechanisms is the default of sasl.enabled.mechanisms in Bitnami's images.
const bitnamiMechanisms = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"

// standardPassword is the password of each user for which Bitnami's images find no password.
const standardPassword = "bitnami"

// account returns the user of brokers or of controllers, if the variables define its name or its
// password.
func (v variables) account(prefix, name string) []user {
	given := user{v[prefix+"_USER"], v[prefix+"_PASSWORD"]}
	if given == (user{}) {
		return nil
	}
	if given.name == "" {
		given.name = name
	}
	if given.password == "" {
		given.password = standardPassword
	}
	return []user{given}
}

func orDefault(values []string, standard string) []string {
	if len(values) == 0 {
		return []string{standard}
	}
	return values
}

// hasStandardUser reports whether clients can log in as the user of Bitnami's images with its
// standard password. This is so if a variable of these images asks for logins, and nothing else
// says who can log in.
func (v variables) hasStandardUser() bool {
	for name := range v {
		if strings.Contains(name, "SASL_JAAS_CONFIG") {
			return false
		}
	}
	own := slices.ContainsFunc(configured(), func(name string) bool {
		info, err := os.Stat(name)
		return !errors.Is(err, fs.ErrNotExist) && (err != nil || info.Size() > 0) // unreadable is not absent
	})
	return strings.Contains(v["KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP"], ":SASL_") &&
		!strings.Contains(v["KAFKA_OPTS"], "login.config") && !own
}

// fields splits a list as Bitnami's images do: at commas, semicolons and white space.
func fields(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool {
		return c == ',' || c == ';' ||
			unicode.IsSpace(c)
	})
}

// Credentials returns the values of the option --add-scram of kafka-storage that give the users of
// Bitnami's images to a new cluster. They are empty outside of the image.
func Credentials(environ []string, s *config.Static) ([]string, error) {
	if !IsContainer(environ) {
		return nil, nil
	}
	_, all, err := translate(environ)
	if err != nil {
		return nil, err
	}
	a, err := all.accounts()
	if a == nil {
		return nil, err
	}
	var credentials []string
	add := func(mechanism string, u user) {
		credentials = append(credentials, mechanism+"=[name="+u.name+",password="+u.password+"]")
	}
	for _, u := range a.clients {
		add("SCRAM-SHA-256", u)
		add("SCRAM-SHA-512", u)
	}
	between := s.String("sasl.mechanism.inter.broker.protocol")
	if strings.HasPrefix(between, "SCRAM-") && !slices.Contains(a.clients, a.broker) {
		add(between, a.broker)
	}
	return credentials, nil
}

// users sets up the SASL listeners so that the users can log in. For SCRAM, kafka-storage creates
// the credentials of Credentials. Clients cannot log in as the user of brokers or controllers.
func (v variables) users(given []config.Source, set func(name, key, value string)) error {
	a, err := v.accounts()
	if a == nil {
		return err
	}
	origin, _ := v.first("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_USER",
		"KAFKA_INTER_BROKER_PASSWORD",
		"KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD",
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP")
	set(origin, "sasl.enabled.mechanisms", bitnamiMechanisms)
	between := value(given, "inter.broker.listener.name")
	controllers := config.SplitList(value(given, "controller.listener.names"))
	for _, item := range config.SplitList(value(given, protocols)) {
		name, protocol, _ := strings.Cut(item, ":")
		if !strings.HasPrefix(strings.ToUpper(protocol), "SASL_") {
			continue
		}
		self, all := a.broker, a.clients
		switch {
		case slices.Contains(controllers, name):
			self = a.controller
			all = []user{a.controller}
		case (between == "" || between == name) && !slices.Contains(all, self):
			all = append(slices.Clone(all), self)
		}
		for mechanism, module := range modules(self, all) {
			set(origin, "listener.name."+strings.ToLower(name)+"."+mechanism+".sasl.jaas.config",
				module)
		}
	}
	return nil
}

// modules returns the JAAS login module of each mechanism. The broker connects as self.
func modules(self user, all []user) map[string]string {
	const module = "org.apache.kafka.common.security."
	login := " required username=" + quote(self.name) + " password=" + quote(self.password)
	plain, scram := module+"plain.PlainLoginModule"+login, module+"scram.ScramLoginModule"+login+";"
	for _, u := range all {
		plain += " user_" + u.name + "=" + quote(u.password)
	}
	return map[string]string{"plain": plain + ";", "scram-sha-256": scram, "scram-sha-512": scram}
}

// quote quotes a value for a JAAS configuration.
func quote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}
