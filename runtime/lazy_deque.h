// A deque that allocates nothing before its first element, for the members of each partition. An
// empty std::deque allocates 576 bytes, and a node may host 10,000 idle partitions.
#pragma once

#include <boost/container/deque.hpp>

namespace kahuna {

template <class T>
using LazyDeque = boost::container::deque<T>;

}  // namespace kahuna
