/** Real Docker clients and the images that they run, for the tests and the benchmark of the Docker API. */
package dev.stardust.chaos.docker;
