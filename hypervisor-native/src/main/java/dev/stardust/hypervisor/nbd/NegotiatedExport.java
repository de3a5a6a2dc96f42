package dev.stardust.hypervisor.nbd;

/**
 * The parameters negotiated in an NBD handshake.
 *
 * @param export the selected disk
 * @param sizeBytes the size reported to the client
 * @param structured whether data is sent in structured replies
 * @param allocation whether the client may query the allocation status
 */
record NegotiatedExport(NbdExport export, long sizeBytes, boolean structured, boolean allocation) {}
