// Checks the transcript of an etcd keyspace. README.md lists the rules.
#pragma once

#include "sim/checkers/checker.h"
#include "sim/etcd/transcript.h"

namespace kahuna::sim::etcd {

// kUndecided, of the kind "vacuous": no write could be compared with the model, or no watch has shown an event.
Judgement check_transcript(const Transcript& transcript);

}  // namespace kahuna::sim::etcd
