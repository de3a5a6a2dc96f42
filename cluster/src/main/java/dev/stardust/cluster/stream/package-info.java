/**
 * Bulk data transfer over Aeron: streams of checksummed frames between the processes of a cluster. A handshake on
 * another channel, such as an actor message or a worker's socket, opens each stream. The package does not depend on
 * actors, so that workers can use it.
 *
 * <pre>
 *   receiver's process                            sender's process
 *   session = transport.openReceiver().session()
 *            ---- session, by message ---->       sender = transport.openSender(session)
 *   receiver.poll(handler, n)   &lt;== frames ==      sender.send(...) ... sender.finish()
 *            ---- receipt, by message or by a stream of the other direction ---->
 * </pre>
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.stream;
