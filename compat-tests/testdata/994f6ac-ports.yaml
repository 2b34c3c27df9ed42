# Written by weir proxy: the ports of brokers. No other cluster gets them, because clients return to them.
- cluster: orders
  listen: LISTEN
  broker: 1
  port: PORT
