/**
 * The input of API requests: names, deployment files, uploaded files and the temporary directories of imports.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.api.input;
