package dev.stardust.cluster.kv;

/** Is notified when this host's lease is renewed or lost. Calls never overlap. */
public interface LeaseListener {
    /**
     * A renewal is known to have applied.
     *
     * @param untilNs the time, on the keeper's clock, before which the cluster cannot declare this host dead
     */
    void confirmedUntil(long untilNs);

    /**
     * The cluster has ended this host's lease, so its VMs may be running elsewhere. The keeper requests a new lease
     * after this call returns.
     */
    void lost();
}
