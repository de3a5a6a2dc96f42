/** The layout of a node's data directory. */
package dev.stardust.vm.layout;
