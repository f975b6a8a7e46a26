// The path under which released programs include the simulated world.
#pragma once

#include "sim/world/world.h"
