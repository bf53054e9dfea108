package schema

import (
	"fmt"
	"slices"
)

// avroOutline has the names of the types in an Avro schema.
type avroOutline struct {
	defined []string // full names, the outermost first
	used    []avroUse
}

// avroUse is a name as it is written, with the namespace around it.
type avroUse struct{ name, namespace string }

// outlineAvro leaves what is invalid for the parser to report.
func outlineAvro(text string) (o avroOutline) {
	tree, _ := parseTree(withoutComments(text), memoryBudget(MaxMemory))
	o.visit(tree, "")
	return o
}

func (o *avroOutline) visit(node any, namespace string) {
	switch node := node.(type) {
	case string:
		if !isAvroPrimitive(node) {
			o.used = append(o.used, avroUse{node, namespace})
		}
	case []any:
		for _, branch := range node {
			o.visit(branch, namespace)
		}
	case *object:
		o.definition(node, namespace)
	}
}

func (o *avroOutline) definition(node *object, namespace string) {
	switch kind := node.text("type"); kind {
	case "array", "map":
		o.visit(node.get(elementsKey(kind)), namespace)
	case "record", "error", "enum", "fixed":
		if own, ok := node.get("namespace").(string); ok {
			namespace = own
		}
		name := fullName(node.text("name"), namespace)
		o.defined = append(o.defined, name)

		namespace, _ = splitName(name)
		for _, element := range node.list("fields") {
			field, _ := element.(*object)
			o.visit(field.get("type"), namespace)
		}
	default:
		o.visit(node.get("type"), namespace)
	}
}

// avroImports finds the files of the types that a schema uses but does not define. Each is named
// after its outermost type.
func (r *resolver) avroImports(f *localFile) (imports []localImport, err error) {
	// A given reference may define any type, whatever its name. Only an import path asks for more.
	if len(r.given) > 0 && len(r.Directories) == 0 {
		return nil, nil
	}

	outline := outlineAvro(f.Text)
	for _, use := range outline.used {
		// Like Java, the parser falls back on the types without a namespace.
		names := []string{fullName(use.name, use.namespace), use.name}
		if slices.Contains(outline.defined, names[0]) || slices.Contains(outline.defined, names[1]) {
			continue
		}

		imported, err := r.avroImport(names)
		if isImport := f.subject != ""; err != nil && isImport {
			err = fmt.Errorf("%s: %w", f.file, err)
		}
		if err != nil {
			return nil, err
		}
		if imported.name != "" {
			imports = append(imports, imported)
		}
	}
	return imports, nil
}

// avroImport finds a type by the first of its possible names. The result has no name if it is missing.
func (r *resolver) avroImport(names []string) (localImport, error) {
	for _, name := range names {
		if slices.Contains(r.given, name) {
			return localImport{name: name}, nil
		}

		switch at, err := r.definedBy(name); {
		case err != nil:
			return localImport{}, err
		case slices.Contains(r.given, at.subject):
			return localImport{name: at.subject}, nil
		case at.file != "":
			return localImport{at.subject, at}, nil
		}
	}

	switch {
	case len(r.given) > 0:
		return localImport{}, nil
	case r.index.unreadable != nil:
		return localImport{}, fmt.Errorf("unknown type %s, perhaps because of %w", brief(names[0]), r.index.unreadable)
	}
	return localImport{}, fmt.Errorf("unknown type %s: no file beside the schema or in the import path defines it", brief(names[0]))
}
