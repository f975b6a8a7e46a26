// The lists, sets and sorted sets of the model (model.h). Scores are multiples of 0.5, or inf.
#pragma once

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

// Empty: the key is absent.
Elements elements_at(const Store& store, const std::string& key);
Value elements_reply(std::span<const Element> elements, bool with_scores);
// A member of a set has the score 1.
double score_of(const Element& element);
std::string score_text(double score);

// The command's key is absent or has the command's type. A range of names needs equal scores.
Value apply_to_collection(Store& store, const Command& command);

}  // namespace kahuna::sim::redis
