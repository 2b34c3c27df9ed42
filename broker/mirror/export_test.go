package mirror

var GoneTopics = goneTopics
