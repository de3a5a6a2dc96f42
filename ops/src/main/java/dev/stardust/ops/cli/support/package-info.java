/**
 * The parts that commands share: base classes, common options, output formats, error reports and uploads.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.support;
