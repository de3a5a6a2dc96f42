#!/bin/busybox sh
# shellcheck shell=dash
# Loads the kernel modules of a lab machine.

# About a second after the boot, the kernel refines the TSC's frequency and switches the clock source from tsc-early to
# tsc. KVM reads the frequency once, when it is loaded. If KVM loads earlier, guest timers can stall.
# The switch never happens if the kernel could not calibrate the TSC.
clock=/sys/devices/system/clocksource/clocksource0/current_clocksource
polls=0
until grep -qx tsc "$clock"; do
	polls=$((polls + 1))
	if [ "$polls" -gt 100 ]; then
		echo "lab: the clock source is $(cat "$clock") instead of tsc, so guest timers may stall"
		break
	fi
	sleep 0.1
done
status=0
while read -r module; do
	insmod "/m/$module.ko" || status=1
done </m/order
exit "$status"
