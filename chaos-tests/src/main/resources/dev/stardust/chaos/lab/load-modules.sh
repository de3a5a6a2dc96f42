#!/bin/busybox sh
# shellcheck shell=dash
# Loads the kernel modules of a lab machine.

# The kernel corrects its estimate of the TSC's frequency a second after the boot, and then switches to this clock
# source. KVM keeps the frequency that it finds when it is loaded. With the estimate, its guests' timers can stall.
until grep -qx tsc /sys/devices/system/clocksource/clocksource0/current_clocksource; do
	sleep 0.1
done
status=0
while read -r module; do
	insmod "/m/$module.ko" || status=1
done </m/order
exit "$status"
