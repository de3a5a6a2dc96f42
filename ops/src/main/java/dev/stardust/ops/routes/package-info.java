/** Who answers each operation of the API: a class for each resource. */
package dev.stardust.ops.routes;
