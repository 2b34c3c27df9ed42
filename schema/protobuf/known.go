package protobuf

import (
	"maps"
	"slices"
	"strings"

	"weir/schema"
)

// known has what schemas can use without a reference, as in Confluent's registry. The
// types that describe schemas have no fields here, because records do not contain them.
var known = map[string]string{
	"google.protobuf.Any":         `message Any { string type_url = 1; bytes value = 2; }`,
	"google.protobuf.BoolValue":   `message BoolValue { bool value = 1; }`,
	"google.protobuf.BytesValue":  `message BytesValue { bytes value = 1; }`,
	"google.protobuf.DoubleValue": `message DoubleValue { double value = 1; }`,
	"google.protobuf.Duration":    `message Duration { int64 seconds = 1; int32 nanos = 2; }`,
	"google.protobuf.Empty":       `message Empty {}`,
	"google.protobuf.FieldMask":   `message FieldMask { repeated string paths = 1; }`,
	"google.protobuf.FloatValue":  `message FloatValue { float value = 1; }`,
	"google.protobuf.Int32Value":  `message Int32Value { int32 value = 1; }`,
	"google.protobuf.Int64Value":  `message Int64Value { int64 value = 1; }`,
	"google.protobuf.ListValue":   `message ListValue { repeated Value values = 1; }`,
	"google.protobuf.NullValue":   `enum NullValue { NULL_VALUE = 0; }`,
	"google.protobuf.StringValue": `message StringValue { string value = 1; }`,
	"google.protobuf.Struct":      `message Struct { map<string, Value> fields = 1; }`,
	"google.protobuf.Timestamp":   `message Timestamp { int64 seconds = 1; int32 nanos = 2; }`,
	"google.protobuf.UInt32Value": `message UInt32Value { uint32 value = 1; }`,
	"google.protobuf.UInt64Value": `message UInt64Value { uint64 value = 1; }`,
	"google.protobuf.Value": `message Value { oneof kind { NullValue null_value = 1; double number_value = 2;
		string string_value = 3; bool bool_value = 4; Struct struct_value = 5; ListValue list_value = 6; } }`,

	"google.protobuf.Api": `message Api { string name = 1; repeated Method methods = 2;
		repeated Option options = 3; string version = 4; SourceContext source_context = 5;
		repeated Mixin mixins = 6; Syntax syntax = 7; }`,
	"google.protobuf.Enum": `message Enum { string name = 1; repeated EnumValue enumvalue = 2;
		repeated Option options = 3; SourceContext source_context = 4; Syntax syntax = 5; string edition = 6; }`,
	"google.protobuf.EnumValue": `message EnumValue { string name = 1; int32 number = 2;
		repeated Option options = 3; }`,
	"google.protobuf.Field": `message Field { Kind kind = 1; Cardinality cardinality = 2; int32 number = 3;
		string name = 4; string type_url = 6; int32 oneof_index = 7; bool packed = 8;
		repeated Option options = 9; string json_name = 10; string default_value = 11; enum Kind {}
		enum Cardinality {} }`,
	"google.protobuf.Method": `message Method { string name = 1; string request_type_url = 2;
		bool request_streaming = 3; string response_type_url = 4; bool response_streaming = 5;
		repeated Option options = 6; Syntax syntax = 7; }`,
	"google.protobuf.Mixin":         `message Mixin { string name = 1; string root = 2; }`,
	"google.protobuf.Option":        `message Option { string name = 1; Any value = 2; }`,
	"google.protobuf.SourceContext": `message SourceContext { string file_name = 1; }`,
	"google.protobuf.Syntax":        `enum Syntax { SYNTAX_PROTO2 = 0; SYNTAX_PROTO3 = 1; SYNTAX_EDITIONS = 2; }`,
	"google.protobuf.Type": `message Type { string name = 1; repeated Field fields = 2;
		repeated string oneofs = 3; repeated Option options = 4; SourceContext source_context = 5;
		Syntax syntax = 6; string edition = 7; }`,

	"google.protobuf.DescriptorProto": `message DescriptorProto { message ExtensionRange {}
		message ReservedRange {} }`,
	"google.protobuf.Edition":                  `enum Edition {}`,
	"google.protobuf.EnumDescriptorProto":      `message EnumDescriptorProto { message EnumReservedRange {} }`,
	"google.protobuf.EnumOptions":              `message EnumOptions {}`,
	"google.protobuf.EnumValueDescriptorProto": `message EnumValueDescriptorProto {}`,
	"google.protobuf.EnumValueOptions":         `message EnumValueOptions {}`,
	"google.protobuf.ExtensionRangeOptions": `message ExtensionRangeOptions { message Declaration {}
		enum VerificationState {} }`,
	"google.protobuf.FeatureSet": `message FeatureSet { enum FieldPresence {} enum EnumType {}
		enum RepeatedFieldEncoding {} enum Utf8Validation {} enum MessageEncoding {} enum JsonFormat {} }`,
	"google.protobuf.FeatureSetDefaults":   `message FeatureSetDefaults { message FeatureSetEditionDefault {} }`,
	"google.protobuf.FieldDescriptorProto": `message FieldDescriptorProto { enum Type {} enum Label {} }`,
	"google.protobuf.FieldOptions": `message FieldOptions { enum CType {} enum JSType {}
		enum OptionRetention {} enum OptionTargetType {} message EditionDefault {} message FeatureSupport {} }`,
	"google.protobuf.FileDescriptorProto":    `message FileDescriptorProto {}`,
	"google.protobuf.FileDescriptorSet":      `message FileDescriptorSet {}`,
	"google.protobuf.FileOptions":            `message FileOptions { enum OptimizeMode {} }`,
	"google.protobuf.GeneratedCodeInfo":      `message GeneratedCodeInfo { message Annotation { enum Semantic {} } }`,
	"google.protobuf.MessageOptions":         `message MessageOptions {}`,
	"google.protobuf.MethodDescriptorProto":  `message MethodDescriptorProto {}`,
	"google.protobuf.MethodOptions":          `message MethodOptions { enum IdempotencyLevel {} }`,
	"google.protobuf.OneofDescriptorProto":   `message OneofDescriptorProto {}`,
	"google.protobuf.OneofOptions":           `message OneofOptions {}`,
	"google.protobuf.ServiceDescriptorProto": `message ServiceDescriptorProto {}`,
	"google.protobuf.ServiceOptions":         `message ServiceOptions {}`,
	"google.protobuf.SourceCodeInfo":         `message SourceCodeInfo { message Location {} }`,
	"google.protobuf.UninterpretedOption":    `message UninterpretedOption { message NamePart {} }`,

	"google.type.CalendarPeriod": `enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED = 0; DAY = 1; WEEK = 2;
		FORTNIGHT = 3; MONTH = 4; QUARTER = 5; HALF = 6; YEAR = 7; }`,
	"google.type.Color": `message Color { float red = 1; float green = 2; float blue = 3;
		google.protobuf.FloatValue alpha = 4; }`,
	"google.type.Date": `message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google.type.DateTime": `message DateTime { int32 year = 1; int32 month = 2; int32 day = 3;
		int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7; oneof time_offset {
		google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }`,
	"google.type.DayOfWeek": `enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2;
		WEDNESDAY = 3; THURSDAY = 4; FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; }`,
	"google.type.Decimal": `message Decimal { string value = 1; }`,
	"google.type.Expr": `message Expr { string expression = 1; string title = 2; string description = 3;
		string location = 4; }`,
	"google.type.Fraction": `message Fraction { int64 numerator = 1; int64 denominator = 2; }`,
	"google.type.Interval": `message Interval { google.protobuf.Timestamp start_time = 1;
		google.protobuf.Timestamp end_time = 2; }`,
	"google.type.LatLng": `message LatLng { double latitude = 1; double longitude = 2; }`,
	"google.type.Money":  `message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
	"google.type.Month": `enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4;
		MAY = 5; JUNE = 6; JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; DECEMBER = 12; }`,
	"google.type.PhoneNumber": `message PhoneNumber { oneof kind { string e164_number = 1;
		ShortCode short_code = 2; } string extension = 3; message ShortCode { string region_code = 1;
		string number = 2; } }`,
	"google.type.PostalAddress": `message PostalAddress { int32 revision = 1; string region_code = 2;
		string language_code = 3; string postal_code = 4; string sorting_code = 5;
		string administrative_area = 6; string locality = 7; string sublocality = 8;
		repeated string address_lines = 9; repeated string recipients = 10; string organization = 11; }`,
	"google.type.Quaternion": `message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }`,
	"google.type.TimeOfDay": `message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3;
		int32 nanos = 4; }`,
	"google.type.TimeZone": `message TimeZone { string id = 1; string version = 2; }`,

	"confluent.enum_meta":       `extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }`,
	"confluent.enum_value_meta": `extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
	"confluent.field_meta":      `extend google.protobuf.FieldOptions { Meta field_meta = 1088; }`,
	"confluent.file_meta":       `extend google.protobuf.FileOptions { Meta file_meta = 1088; }`,
	"confluent.message_meta":    `extend google.protobuf.MessageOptions { Meta message_meta = 1088; }`,
	"confluent.Meta": `message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3;
		repeated .confluent.Rule rules = 4; }`,
	"confluent.Rule":         `message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }`,
	"confluent.type.Decimal": `message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent.type.Variant": `message Variant { bytes metadata = 1; bytes value = 2; }`,
}

// KnownTypes returns the definitions of the types that schemas can use without a reference. Each
// schema has the types of one package, after which it is named.
func KnownTypes() []schema.Import {
	var all []schema.Import
	for _, name := range slices.Sorted(maps.Keys(known)) {
		packageName := name[:strings.LastIndexByte(name, '.')]
		if len(all) == 0 || all[len(all)-1].Name != packageName {
			all = append(all, schema.Import{Name: packageName, Text: `syntax = "proto3"; package ` + packageName + ";"})
		}
		all[len(all)-1].Text += "\n" + known[name]
	}
	return all
}

// knownPackages are the packages of known, from which a name can be relative, and those around
// them.
var knownPackages = []string{"", "google.", "google.protobuf.", "google.type.", "confluent.", "confluent.type."}

// findKnown returns the definition of a known type, and its package. For a type inside a message,
// it returns the message. For other names, it returns nothing.
func findKnown(name string) (packageName, text string) {
	const mostParts = 5 // such as google.protobuf.GeneratedCodeInfo.Annotation.Semantic
	for end, parts := len(name), strings.Count(name, "."); end > 0 && parts < mostParts; parts-- {
		if text := known[name[:end]]; text != "" {
			return name[:strings.LastIndexByte(name[:end], '.')], text
		}
		end = strings.LastIndexByte(name[:end], '.')
	}
	return "", ""
}

// isKnownFile reports whether a file defines known types.
func isKnownFile(name string) bool {
	return strings.HasPrefix(name, "google/protobuf/") || strings.HasPrefix(name, "google/type/") ||
		strings.HasPrefix(name, "confluent/")
}
