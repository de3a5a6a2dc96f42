/** A VM in one file, to be taken to other clusters: {@code docs/internals/formats-bundle.md}. */
package dev.stardust.vm.bundle;
