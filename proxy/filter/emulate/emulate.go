package emulate

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/release"
	"weir/proxy/filter"
)

// Config configures the filter.
type Config struct {
	Version string `yaml:"version"` // a release of Kafka, such as 2.8
}

// Filter hides what a release of Kafka does not have.
type Filter struct{ release *release.Release }

// New returns the filter.
func New(c Config) (*Filter, error) {
	r, err := release.Find(c.Version)
	if err != nil {
		return nil, fmt.Errorf("version: %w", err)
	}
	return &Filter{r}, nil
}

// Limit implements filter.Limiter.
func (f *Filter) Limit(a protocol.API) int16 {
	_, most, ok := f.release.Versions(a.Key)
	if !ok {
		return -1
	}
	return min(most, a.Max)
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	return []filter.Hook{
		{Key: filter.EveryKey, Before: f.refuseOldVersions},
		filter.OnResponse(f.changeVersions),
		filter.OnResponse(f.hideSettings),
	}
}

// refuseOldVersions closes the connection after a version that the release no longer has.
func (f *Filter) refuseOldVersions(x *filter.Exchange) error {
	if least, _, ok := f.release.Versions(x.Key); ok && x.Version < least {
		return fmt.Errorf("%w: Kafka %s does not support version %d of API key %d",
			protocol.ErrMalformed, f.release.Name, x.Version, x.Key)
	}
	return nil
}

func (f *Filter) changeVersions(_ *filter.Exchange, r *kmsg.ApiVersionsResponse) error {
	for i := range r.ApiKeys {
		k := &r.ApiKeys[i]
		if least, _, ok := f.release.Versions(k.ApiKey); ok {
			k.MinVersion = max(k.MinVersion, least)
		}
	}
	r.SupportedFeatures = slices.DeleteFunc(r.SupportedFeatures,
		func(s kmsg.ApiVersionsResponseSupportedFeature) bool { return f.levelOf(s.Name) < 0 })
	for i := range r.SupportedFeatures {
		s := &r.SupportedFeatures[i]
		s.MaxVersion = min(s.MaxVersion, f.levelOf(s.Name))
	}
	r.FinalizedFeatures = slices.DeleteFunc(r.FinalizedFeatures,
		func(s kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.levelOf(s.Name) < 0 })
	for i := range r.FinalizedFeatures {
		s := &r.FinalizedFeatures[i]
		s.MaxVersionLevel = min(s.MaxVersionLevel, f.levelOf(s.Name))
		s.MinVersionLevel = min(s.MinVersionLevel, s.MaxVersionLevel)
	}
	return nil
}

// levelOf returns the highest level of a feature, or -1 if the release does not have the feature.
func (f *Filter) levelOf(feature string) int16 {
	for _, known := range f.release.Features {
		if known.Name == feature {
			return known.Max
		}
	}
	return -1
}

func (f *Filter) hideSettings(_ *filter.Exchange, r *kmsg.DescribeConfigsResponse) error {
	for i := range r.Resources {
		resource := &r.Resources[i]
		known := f.release.BrokerSettings
		switch resource.ResourceType {
		case kmsg.ConfigResourceTypeBroker:
		case kmsg.ConfigResourceTypeTopic:
			known = f.release.TopicSettings
		default:
			continue
		}
		resource.Configs = slices.DeleteFunc(resource.Configs,
			func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
				return !slices.ContainsFunc(known, func(s release.Setting) bool { return s.Name == c.Name })
			})
	}
	return nil
}
