// Package adapter offers the loader in the form that the glue needs.
package adapter

import (
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/internal/wasm"
	"github.com/tetratelabs/wazero/internal/wasm/binary"
)

// Load decodes and validates a module, as CompileModule does before it generates code.
func Load(data []byte) (any, error) {
	module, err := binary.DecodeModule(data, api.CoreFeaturesV2, wasm.MemoryLimitPages, false, true, false)
	if err != nil {
		return nil, err
	}
	return true, module.Validate(api.CoreFeaturesV2)
}
