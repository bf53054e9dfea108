package registry

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"
)

// route is one endpoint of the API.
type route struct {
	method, path string
	traits       traits
	// decide may be called repeatedly, and must not change the call.
	decide func(*catalog.Request, *call) (any, error)
}

type traits uint8

const (
	static        traits = 1 << iota // it needs no catalog
	byID                             // see operation.byID
	listsAll                         // its response may have an entry for each version
	takesSchema                      // its body is call.submission
	takesSettings                    // its body is call.settings
	takesCopy                        // its body is call.copy
	onlyReads                        // although its method is not GET, so it is not audited
	readsTopics                      // it needs the configs of topics, as do those that take a schema
)

// routes lacks /associations. Serializers ask for those first, and fall back on the topic's
// name after an ordinary error response with status 404.
var routes = []route{
	{"GET", "", static, root},
	{"POST", "", static, root},
	{"GET", "v1/metadata/id", static, clusterScope},
	{"GET", "v1/metadata/version", static, serverVersion},
	{"GET", "schemas/types", static, schemaTypes},

	{"GET", "schemas", listsAll, listSchemas},
	{"GET", "schemas/ids/{id}", byID, schemaByID},
	{"GET", "schemas/ids/{id}/schema", byID, textOf(schemaByID)},
	{"GET", "schemas/ids/{id}/subjects", 0, subjectsByID},
	{"GET", "schemas/ids/{id}/versions", 0, versionsByID},
	{"GET", "schemas/guids/{name}", byID, schemaByGUID},
	{"GET", "schemas/guids/{name}/ids", 0, idsByGUID},

	{"GET", "subjects", listsAll, listSubjects},
	{"POST", "subjects/{subject}", takesSchema | onlyReads, lookUp},
	{"DELETE", "subjects/{subject}", 0, deleteSubject},
	{"GET", "subjects/{subject}/metadata", 0, latestWithMetadata},
	{"GET", "subjects/{subject}/versions", 0, listVersions},
	{"POST", "subjects/{subject}/versions", takesSchema, register},
	{"GET", "subjects/{subject}/versions/{version}", 0, getVersion},
	{"DELETE", "subjects/{subject}/versions/{version}", 0, deleteVersion},
	{"GET", "subjects/{subject}/versions/{version}/schema", 0, textOf(getVersion)},
	{"GET", "subjects/{subject}/versions/{version}/referencedby", 0, referencedBy},

	{"POST", "compatibility/subjects/{subject}/versions", takesSchema | onlyReads, checkCompatibility},
	{"POST", "compatibility/subjects/{subject}/versions/{version}", takesSchema | onlyReads, checkCompatibility},

	{"GET", "config", 0, getConfig},
	{"PUT", "config", takesSettings, setConfig},
	{"DELETE", "config", 0, deleteConfig},
	{"GET", "config/{subject}", 0, getConfig},
	{"PUT", "config/{subject}", takesSettings, setConfig},
	{"DELETE", "config/{subject}", 0, deleteConfig},

	{"GET", "mode", 0, getMode},
	{"PUT", "mode", takesSettings, setMode},
	{"DELETE", "mode", 0, deleteMode},
	{"GET", "mode/{subject}", 0, getMode},
	{"PUT", "mode/{subject}", takesSettings, setMode},
	{"DELETE", "mode/{subject}", 0, deleteMode},

	{"GET", "contexts", 0, listContexts},
	{"DELETE", "contexts/{name}", 0, deleteContext},

	{"POST", catalog.CopyPath, takesCopy, copySchemas},
	{"GET", catalog.ObstaclesPath, 0, getObstacles},
	{"GET", catalog.ObstaclesPath + "/{subject}", readsTopics, getObstacles},
}

func (r *route) matches(segments []string) bool {
	rest := r.path
	for _, segment := range segments {
		var pattern string
		if pattern, rest, _ = strings.Cut(rest, "/"); pattern != segment && !strings.HasPrefix(pattern, "{") {
			return false
		}
	}
	return rest == ""
}

type object = map[string]any

func root(*catalog.Request, *call) (any, error) { return object{}, nil }

func clusterScope(_ *catalog.Request, c *call) (any, error) {
	clusters := object{"kafka-cluster": c.clusterID, "schema-registry-cluster": "schema-registry"}
	return object{"scope": object{"path": []string{}, "clusters": clusters}}, nil
}

// apiVersion is the release of Confluent's registry whose API this one has. Tools choose features by it.
const apiVersion = "8.2.0"

func serverVersion(*catalog.Request, *call) (any, error) {
	return object{"version": apiVersion, "commitId": "barnabas"}, nil
}

func schemaTypes(*catalog.Request, *call) (any, error) {
	return []schema.Format{schema.JSON, schema.Protobuf, schema.Avro}, nil
}

func listSchemas(q *catalog.Request, c *call) (any, error) {
	if c.flag("aliases") || c.query.Get("ruleType") != "" {
		return nil, catalog.Errorf(catalog.NotPermitted, "The parameters aliases and ruleType are not supported")
	}
	return page(c, q.Schemas(c.prefixes(""), c.deleted(), c.flag("latestOnly"))), nil
}

func schemaByID(q *catalog.Request, c *call) (any, error) {
	return q.ByID(c.id, c.subjectHint(), c.flag("fetchMaxId"), c.rendering())
}

// textOf reduces the response of a route to the schema's text.
func textOf(decide func(*catalog.Request, *call) (any, error)) func(*catalog.Request, *call) (any, error) {
	return func(q *catalog.Request, c *call) (any, error) {
		response, err := decide(q, c)
		return verbatim(response.(catalog.Schema).Text), err
	}
}

func subjectsByID(q *catalog.Request, c *call) (any, error) {
	versions, err := q.VersionsByID(c.id, c.subjectHint(), c.deleted())
	var subjects []string
	for _, v := range versions {
		subjects = append(subjects, v.Subject)
	}
	return page(c, slices.Compact(subjects)), err
}

func versionsByID(q *catalog.Request, c *call) (any, error) {
	versions, err := q.VersionsByID(c.id, c.subjectHint(), c.deleted())
	return page(c, versions), err
}

func schemaByGUID(q *catalog.Request, c *call) (any, error) { return q.ByGUID(c.name, c.rendering()) }

func idsByGUID(q *catalog.Request, c *call) (any, error) { return q.IDsByGUID(c.name) }

func listSubjects(q *catalog.Request, c *call) (any, error) {
	return page(c, q.Subjects(c.prefixes(catalog.AllContexts), c.deletedOrOnly())), nil
}

func lookUp(q *catalog.Request, c *call) (any, error) {
	return q.LookUp(c.subject, c.schema(), c.deleted(), c.rendering())
}

func deleteSubject(q *catalog.Request, c *call) (any, error) {
	return q.DeleteSubject(c.subject, c.flag("permanent"))
}

func latestWithMetadata(q *catalog.Request, c *call) (any, error) {
	keys, values, properties := c.query["key"], c.query["value"], map[string]string{}
	if len(keys) != len(values) {
		return nil, catalog.Errorf(http.StatusBadRequest, "Each key needs one value")
	}
	for i, key := range keys {
		properties[key] = values[i]
	}
	return q.LatestWith(c.subject, properties, c.deleted(), c.rendering())
}

func listVersions(q *catalog.Request, c *call) (any, error) {
	numbers, err := q.Versions(c.subject, c.deletedOrOnly())
	return page(c, numbers), err
}

func register(q *catalog.Request, c *call) (any, error) {
	return q.Register(c.subject, c.schema(), c.rendering())
}

func getVersion(q *catalog.Request, c *call) (any, error) {
	return q.Version(c.subject, c.version, c.deleted(), c.rendering())
}

func deleteVersion(q *catalog.Request, c *call) (any, error) {
	return q.DeleteVersion(c.subject, c.version, c.flag("permanent"))
}

func referencedBy(q *catalog.Request, c *call) (any, error) {
	ids, err := q.ReferencedBy(c.subject, c.version, c.deleted())
	return page(c, ids), err
}

func checkCompatibility(q *catalog.Request, c *call) (any, error) {
	problems, err := q.Check(c.subject, c.version, c.schema())
	if c.flag("verbose") && hasCode(err, catalog.InvalidSchema) {
		problems, err = []string{err.Error()}, nil
	}
	response := object{"is_compatible": len(problems) == 0}
	if c.flag("verbose") {
		response["messages"] = append([]string{}, problems...)
	}
	return response, err
}

func getConfig(q *catalog.Request, c *call) (any, error) {
	return q.Config(c.subject, c.flag("defaultToGlobal"))
}

func setConfig(q *catalog.Request, c *call) (any, error) { return q.SetConfig(c.subject, c.settings) }

func deleteConfig(q *catalog.Request, c *call) (any, error) { return q.DeleteConfig(c.subject) }

func modeResponse(mode string, err error) (any, error) { return object{"mode": mode}, err }

func getMode(q *catalog.Request, c *call) (any, error) {
	return modeResponse(q.Mode(c.subject, c.flag("defaultToGlobal")))
}

func setMode(q *catalog.Request, c *call) (any, error) {
	var mode string
	_ = json.Unmarshal(c.settings["mode"], &mode) // SetMode rejects ""
	return modeResponse(q.SetMode(c.subject, mode, c.flag("force")))
}

func deleteMode(q *catalog.Request, c *call) (any, error) {
	return modeResponse(q.DeleteMode(c.subject, c.flag("recursive")))
}

func listContexts(q *catalog.Request, c *call) (any, error) {
	contexts, err := q.Contexts(c.query.Get("contextPrefix"), c.deleted())
	return page(c, contexts), err
}

func deleteContext(q *catalog.Request, c *call) (any, error) { return nil, q.DeleteContext(c.name) }

func copySchemas(q *catalog.Request, c *call) (any, error) { return q.Copy(c.copy) }

func getObstacles(q *catalog.Request, c *call) (any, error) { return q.Obstacles(c.subject) }
