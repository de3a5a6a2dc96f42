/** What has happened on a host, kept there for whoever asks. */
package dev.stardust.cluster.event;
