//go:build newest

package oddities

const isNewest = true
