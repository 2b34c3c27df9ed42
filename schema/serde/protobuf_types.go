package serde

import (
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	// Schemas can use the types of these packages without a reference.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/apipb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/fieldmaskpb"
	_ "google.golang.org/protobuf/types/known/sourcecontextpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/typepb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"

	"weir/schema"
	"weir/schema/protobuf"
)

// protobufTypes has the files of a schema, of its imports and of the known types. It finds types
// for the library.
type protobufTypes struct {
	files map[string]protoreflect.FileDescriptor
	names map[protoreflect.FullName]protoreflect.Descriptor
	paths []string // of files, in the order in which they were added
}

// linkFiles parses a schema and its imports, and finds the types of all fields.
func linkFiles(text string, imports []schema.Import) (*protobufTypes, error) {
	t := &protobufTypes{
		files: map[string]protoreflect.FileDescriptor{},
		names: map[protoreflect.FullName]protoreflect.Descriptor{},
	}
	protoregistry.GlobalFiles.RangeFilesByPackage(googlePackage, func(descriptor protoreflect.FileDescriptor) bool {
		t.addFile(descriptor)
		return true
	})
	files, err := protobuf.DescribeFiles(text, imports)
	if err != nil {
		return nil, err
	}
	for _, proto := range files {
		if proto.GetPackage() == googlePackage && proto != files[len(files)-1] {
			continue // the library has these types
		}
		proto.Dependency = t.paths
		file, err := protodesc.NewFile(proto, t)
		if err != nil {
			return nil, plainError(err)
		}
		t.addFile(file)
	}
	return t, nil
}

// message returns a message type by its full name, or nil.
func (t *protobufTypes) message(name string) protoreflect.MessageDescriptor {
	found, _ := t.names[protoreflect.FullName(name)].(protoreflect.MessageDescriptor)
	return found
}

// googlePackage has types for which the JSON mapping of Protobuf has forms of their own.
const googlePackage = "google.protobuf"

// addFile adds a file and its types. They replace earlier types of the same name.
func (t *protobufTypes) addFile(f protoreflect.FileDescriptor) {
	if t.files[f.Path()] == nil {
		t.paths = append(t.paths, f.Path())
	}
	t.files[f.Path()] = f
	t.addTypes(f.Messages(), f.Enums())
}

func (t *protobufTypes) addTypes(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) {
	for i := range messages.Len() {
		m := messages.Get(i)
		t.names[m.FullName()] = m
		t.addTypes(m.Messages(), m.Enums())
	}
	for i := range enums.Len() {
		t.names[enums.Get(i).FullName()] = enums.Get(i)
	}
}

// FindFileByPath implements protodesc.Resolver.
func (t *protobufTypes) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if f := t.files[path]; f != nil {
		return f, nil
	}
	return nil, protoregistry.NotFound
}

// FindDescriptorByName implements protodesc.Resolver.
func (t *protobufTypes) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d := t.names[name]; d != nil {
		return d, nil
	}
	return nil, protoregistry.NotFound
}

// FindMessageByName finds the type of a message that is in a field of the type Any.
func (t *protobufTypes) FindMessageByName(name protoreflect.FullName) (protoreflect.MessageType, error) {
	if m, ok := t.names[name].(protoreflect.MessageDescriptor); ok {
		return dynamicpb.NewMessageType(m), nil
	}
	return nil, protoregistry.NotFound
}

// FindMessageByURL is FindMessageByName for the address of a type.
func (t *protobufTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	return t.FindMessageByName(protoreflect.FullName(url[strings.LastIndexByte(url, '/')+1:]))
}

// FindExtensionByName finds nothing, because the JSON of the REST proxy has no extensions.
func (t *protobufTypes) FindExtensionByName(protoreflect.FullName) (protoreflect.ExtensionType, error) {
	return nil, protoregistry.NotFound
}

// FindExtensionByNumber is FindExtensionByName for the number of a field.
func (t *protobufTypes) FindExtensionByNumber(
	protoreflect.FullName, protoreflect.FieldNumber,
) (protoreflect.ExtensionType, error) {
	return nil, protoregistry.NotFound
}
