package dev.stardust.chaos.bench.network;

/** How traffic crosses between hosts, both on the cluster network and on the hand-made one. */
enum Tunnel {
    VXLAN(1450, 10),
    WIREGUARD(1420, 15);

    final int handMadeMtu;

    /** How much slower than the hand-made tunnel the cluster network may be. */
    final int tolerancePercent;

    Tunnel(int handMadeMtu, int tolerancePercent) {
        this.handMadeMtu = handMadeMtu;
        this.tolerancePercent = tolerancePercent;
    }
}
