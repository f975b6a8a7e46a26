// The path under which released programs include request_sender.h.
#pragma once

#include "kahuna/txn/request_sender.h"
