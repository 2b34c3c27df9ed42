# Written by weir proxy switch: the clusters whose clients use the standby.
orders:
    - SECOND
