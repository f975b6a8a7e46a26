#include "kahuna/gateway/rest/site.h"

namespace kahuna::gateway::rest {

std::string openapi(std::string_view more_paths, std::string_view more_schemas) {
  return R"json({
  "openapi": "3.1.0",
  "info": {
    "title": "Kahuna",
    "version": "1",
    "description": "The API of a Kahuna cluster. New programs use the routes of kahuna.v1. Most routes of Kahuna for .NET (/v1/kv, /v1/locks, /v1/sequences, /v1/cluster) are for its client libraries, and are not listed here."
  },
  "paths": {)json" +
         std::string(more_paths) + R"json(,
    "/v1/keys": {
      "get": {
        "summary": "Lists keys, or shows their changes as server-sent events",
        "parameters": [
          {"name": "prefix", "in": "query", "required": true, "schema": {"type": "string"}, "description": "the prefix of the keys"},
          {"name": "limit", "in": "query", "schema": {"type": "integer", "minimum": 1}, "description": "the maximum number of keys"},
          {"name": "stored_form", "in": "query", "allowEmptyValue": true, "schema": {"type": "string"}, "description": "return the internal form of a Redis collection in place of 409"},
          {"name": "watch", "in": "query", "allowEmptyValue": true, "schema": {"type": "string"}, "description": "send events: put, delete and expire"},
          {"name": "ephemeral", "in": "query", "allowEmptyValue": true, "schema": {"type": "string"}, "description": "keys that live in memory"}
        ],
        "responses": {
          "200": {"description": "the keys in their order, with values in base64", "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Keys"}}, "text/event-stream": {"schema": {"type": "string"}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/keys/{key}": {
      "parameters": [
        {"name": "key", "in": "path", "required": true, "schema": {"type": "string"}, "description": "may contain /"},
        {"name": "ephemeral", "in": "query", "allowEmptyValue": true, "schema": {"type": "string"}, "description": "a key that lives in memory"}
      ],
      "get": {
        "summary": "Reads a key, or shows its changes as server-sent events",
        "parameters": [
          {"name": "revision", "in": "query", "schema": {"type": "integer", "minimum": 0}},
          {"name": "stored_form", "in": "query", "allowEmptyValue": true, "schema": {"type": "string"}, "description": "return the internal form of a Redis collection in place of 409"},
          {"name": "watch", "in": "query", "allowEmptyValue": true, "schema": {"type": "string"}},
          {"name": "If-None-Match", "in": "header", "schema": {"type": "string"}, "description": "an ETag that is known already"}
        ],
        "responses": {
          "200": {"description": "the value", "headers": {"ETag": {"$ref": "#/components/headers/ETag"}, "X-Kahuna-Revision": {"$ref": "#/components/headers/Revision"}}, "content": {"application/octet-stream": {}, "text/event-stream": {"schema": {"type": "string"}}}},
          "304": {"description": "the key still has that ETag"},
          "404": {"$ref": "#/components/responses/Error"},
          "409": {"$ref": "#/components/responses/Error"}
        }
      },
      "put": {
        "summary": "Writes a key",
        "parameters": [
          {"name": "ttl", "in": "query", "schema": {"type": "string", "examples": ["30s", "500ms", "5m"]}, "description": "the key's time to live"},
          {"name": "If-Match", "in": "header", "schema": {"type": "string"}, "description": "write only if the key has this ETag or revision, or exists (*)"},
          {"name": "If-None-Match", "in": "header", "schema": {"type": "string"}, "description": "write only if the key has none of these revisions, or does not exist (*)"}
        ],
        "requestBody": {"content": {"application/octet-stream": {}}},
        "responses": {
          "200": {"$ref": "#/components/responses/Written"},
          "412": {"$ref": "#/components/responses/Error"},
          "503": {"$ref": "#/components/responses/Error"}
        }
      },
      "delete": {
        "summary": "Deletes a key",
        "parameters": [
          {"name": "If-Match", "in": "header", "schema": {"type": "string"}, "description": "delete only if the key has this ETag or revision"}
        ],
        "responses": {
          "200": {"$ref": "#/components/responses/Written"},
          "404": {"$ref": "#/components/responses/Error"},
          "412": {"$ref": "#/components/responses/Error"},
          "503": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/kv/watch": {
      "post": {
        "summary": "Sends the changes of persistent keys as server-sent events",
        "requestBody": {"content": {"application/json": {"schema": {"type": "object", "properties": {
          "scopeKind": {"enum": [0, 1, 2], "default": 0, "description": "0: a key, 1: keys with this prefix, 2: keys of a bucket"},
          "scopeValue": {"type": "string"},
          "startKey": {"type": ["string", "null"], "description": "of a bucket: the first key"},
          "endKey": {"type": ["string", "null"], "description": "of a bucket: the end key, exclusive"},
          "keysOnly": {"type": "boolean", "description": "events have no values"},
          "partitions": {"type": "array", "items": {"type": "integer"}, "description": "only events of these"},
          "resumeFrom": {"$ref": "#/components/schemas/Time", "description": "the commitTimestamp of the last event before a break"}
        }}}}},
        "responses": {
          "200": {"description": "frames in JSON: 6 opened, 5 refused, 0 an event, 3 and 4 the end", "content": {"text/event-stream": {"schema": {"type": "string"}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/kv/history-holds": {
      "post": {
        "summary": "Keeps earlier versions of keys readable",
        "requestBody": {"content": {"application/json": {"schema": {"type": "object", "properties": {
          "operation": {"enum": [0, 1, 2, 3], "default": 0, "description": "0: acquire, 1: renew, 2: release, 3: list"},
          "holderId": {"type": ["string", "null"], "description": "acquire; list: of this holder alone"},
          "partitions": {"type": "array", "items": {"type": "integer"}, "description": "acquire: a hold for each"},
          "timestamp": {"$ref": "#/components/schemas/Time", "description": "versions since then are kept"},
          "leaseMs": {"type": "integer", "description": "acquire, renew: the hold's duration"},
          "holdIds": {"type": "array", "items": {"type": "string"}, "description": "renew, release"}
        }}}}},
        "responses": {
          "200": {"description": "type 0, 4 (released) or 3 (listed) with the holds; 100: the request is wrong, 103: such a hold is gone, 110: there are too many", "content": {"application/json": {"schema": {"type": "object", "properties": {
            "type": {"type": "integer"},
            "holds": {"type": "array", "items": {"type": "object", "properties": {"holdId": {"type": "string"}, "holderId": {"type": "string"}, "partitionId": {"type": "integer"}, "timestamp": {"$ref": "#/components/schemas/Time"}, "leaseExpiry": {"$ref": "#/components/schemas/Time"}}}}
          }}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/locks/try-lock": {
      "post": {
        "summary": "Takes a lock without a wait, for the clients of Kahuna for .NET",
        "requestBody": {"content": {"application/json": {"schema": {"type": "object", "required": ["resource", "owner"], "properties": {
          "resource": {"type": "string", "description": "the lock's name"},
          "owner": {"type": "string", "contentEncoding": "base64"},
          "expiresMs": {"type": "integer", "minimum": 1},
          "durability": {"type": "integer", "description": "1, the default: durable; 0: ephemeral"}
        }}}}},
        "responses": {
          "200": {"description": "type 0 with the fencing token; 1: another owner holds it", "content": {"application/json": {"schema": {"type": "object", "properties": {"type": {"type": "integer"}, "fencingToken": {"type": "integer"}}}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/locks/try-unlock": {
      "post": {
        "summary": "Releases a lock, for the clients of Kahuna for .NET",
        "requestBody": {"content": {"application/json": {"schema": {"type": "object", "required": ["resource", "owner"], "properties": {
          "resource": {"type": "string", "description": "the lock's name"},
          "owner": {"type": "string", "contentEncoding": "base64"},
          "durability": {"type": "integer", "description": "1, the default: durable; 0: ephemeral"}
        }}}}},
        "responses": {
          "200": {"description": "type 3: released; 102: it is free, 103: another owner holds it", "content": {"application/json": {"schema": {"type": "object", "properties": {"type": {"type": "integer"}, "fencingToken": {"type": "integer"}}}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/sequences/next": {
      "post": {
        "summary": "Takes the next value of a sequence, for the clients of Kahuna for .NET",
        "requestBody": {"content": {"application/json": {"schema": {"type": "object", "required": ["name"], "properties": {
          "name": {"type": "string"},
          "idempotencyKey": {"type": "string"}
        }}}}},
        "responses": {
          "200": {"description": "type 0 with the value in allocation.start; 1: there is no such sequence", "content": {"application/json": {"schema": {"type": "object", "properties": {"type": {"type": "integer"}, "allocation": {"type": "object", "properties": {"start": {"type": "integer"}}}}}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/sequences/update": {
      "post": {
        "summary": "Changes a sequence; omitted fields keep their values",
        "requestBody": {"content": {"application/json": {"schema": {"type": "object", "required": ["name"], "properties": {
          "name": {"type": "string"},
          "currentValue": {"type": "integer", "description": "the next value is this plus the increment"},
          "initialValue": {"type": "integer"},
          "increment": {"type": "integer", "minimum": 1},
          "maxValue": {"type": "integer"},
          "removeMaxValue": {"type": "boolean"}
        }}}}},
        "responses": {
          "200": {"description": "type 0 with the sequence; 1: there is none, 3: its values would not fit together", "content": {"application/json": {"schema": {"type": "object", "properties": {"type": {"type": "integer"}, "sequence": {"type": ["object", "null"]}}}}}},
          "400": {"$ref": "#/components/responses/Error"}
        }
      }
    },
    "/v1/cluster/routing": {
      "get": {
        "summary": "Returns the partitions of a key space, and their leaders",
        "parameters": [
          {"name": "keySpace", "in": "query", "schema": {"type": "string"}, "description": "the text of keys before their last /"}
        ],
        "responses": {
          "200": {"description": "the partition map, as far as it concerns that space", "content": {"application/json": {"schema": {"type": "object", "properties": {
            "keySpaces": {"type": "array", "items": {"type": "object", "properties": {"keySpace": {"type": "string"}, "ranges": {"type": "array", "items": {"type": "object", "properties": {"startKey": {"type": ["string", "null"]}, "endKey": {"type": ["string", "null"]}, "partitionId": {"type": "integer"}, "generation": {"type": "integer"}}}}}}},
            "leaders": {"type": "array", "items": {"type": "object", "properties": {"partitionId": {"type": "integer"}, "endpoint": {"type": "string"}}}}
          }}}}}
        }
      }
    }
  },
  "components": {
    "headers": {"ETag": {"description": "names the key's revision and value", "schema": {"type": "string"}}, "Revision": {"description": "the key's revision", "schema": {"type": "integer"}}},
    "schemas": {)json" +
         std::string(more_schemas) + R"json(,
      "Keys": {"type": "object", "properties": {"keys": {"type": "array", "items": {"type": "object", "properties": {"key": {"type": "string"}, "key_base64": {"type": "string", "contentEncoding": "base64", "description": "the exact key, if it is not UTF-8"}, "value": {"type": "string", "contentEncoding": "base64"}, "revision": {"type": "integer"}}}}}},
      "Time": {"type": "object", "properties": {"n": {"type": "integer"}, "l": {"type": "integer", "description": "milliseconds since 1970"}, "c": {"type": "integer"}}},
      "Error": {"type": "object", "properties": {"status": {"type": "integer"}, "error": {"type": "string"}, "reason": {"type": "string"}}}
    },
    "responses": {
      "Written": {"description": "done, at this revision", "headers": {"ETag": {"$ref": "#/components/headers/ETag"}, "X-Kahuna-Revision": {"$ref": "#/components/headers/Revision"}}, "content": {"application/json": {"schema": {"type": "object", "properties": {"revision": {"type": "integer"}}}}}},
      "Error": {"description": "the error", "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Error"}}}}
    }
  }
}
)json";
}

}  // namespace kahuna::gateway::rest
